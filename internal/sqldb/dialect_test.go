package sqldb

import (
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestRebind(t *testing.T) {
	t.Parallel()
	const query = `select '{}', ?::text from t where a in (?,?)`
	for kind, want := range map[outrider.Dialect]string{
		outrider.Postgres: `select '{}', $1::text from t where a in ($2,$3)`,
		outrider.MySQL:    query,
		outrider.SQLite:   query,
	} {
		if got := Rebind(kind, query); got != want {
			t.Errorf("%s: got %s, want %s", kind, got, want)
		}
	}
}
