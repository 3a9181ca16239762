package operate

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
)

// Reload is the command reload.
type Reload struct{ selection.ServerFlags }

func (*Reload) Help() string {
	return "Requires the admin role. Only the relay at --server reloads. If its file is invalid, the previous configuration stays in use."
}

func (c *Reload) Run(t *selection.Table) (*output.Result, error) {
	if err := t.Call("", false, func(client *admin.Client) error { return client.Reload(t.Ctx) }); err != nil {
		return nil, command.ExitFor(err)
	}
	return t.Result(map[string]bool{"reloaded": true}, func(w io.Writer) { fmt.Fprintln(w, "configuration reloaded") }, "outrider status"+t.Options()), nil
}
