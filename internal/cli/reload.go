package cli

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/admin"
)

type reloadCmd struct{ serverFlags }

func (*reloadCmd) Help() string {
	return "Requires the admin role. Only the relay at --server reloads. If its file is invalid, the previous configuration stays in use."
}

func (c *reloadCmd) Run(t *selectedTable) (*result, error) {
	if err := t.call("", false, func(client *admin.Client) error { return client.Reload(t.ctx) }); err != nil {
		return nil, exitFor(err)
	}
	return t.result(map[string]bool{"reloaded": true}, func(w io.Writer) { fmt.Fprintln(w, "configuration reloaded") }, "outrider status"+t.options()), nil
}
