package dbcheck

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

func TestStrictModeOfPercona(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]string{"ENFORCING": "topology-unsupported", "MASTER": "galera-cluster", "PERMISSIVE": "galera-cluster"} {
		if got := galeraFindings(sqldb.Topology{"wsrep_provider": "libgalera_smm.so", "pxc_strict_mode": mode}); len(got) != 1 || got[0].Code != want {
			t.Errorf("%s: got %+v, want %s", mode, got, want)
		}
	}
}
