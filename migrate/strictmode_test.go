package migrate

import (
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestStrictModeOfPerconaHasAHint(t *testing.T) {
	t.Parallel()
	err := errors.New("Error 1105 (HY000): Percona-XtraDB-Cluster prohibits use of GET_LOCK with pxc_strict_mode = ENFORCING")
	if hint := outrider.Hint(explainMySQL(err)); !strings.Contains(hint, "pxc_strict_mode = MASTER") {
		t.Errorf("got the hint %q", hint)
	}
}
