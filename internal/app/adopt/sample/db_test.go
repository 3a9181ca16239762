package sample

import (
	"database/sql"
	"path/filepath"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// Number returns 0 for a failed query, so only Failed distinguishes that from an absence of rows.
func TestFailedQueriesAreCounted(t *testing.T) {
	t.Parallel()
	pool, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	if _, err := pool.ExecContext(t.Context(), `create table t (body text); insert into t values ('{"n": 7}'), ('not JSON')`); err != nil {
		t.Fatal(err)
	}
	db := NewDB(t.Context(), pool, outrider.SQLite)
	db.table = db.QuoteTable("t")
	query := `select sum(` + db.Value(rowstore.SQL(`body ->> 'n'; -- a member`)) + `) from ` + db.table
	if n := db.Number(query + ` where body like '{%'`); n != 7 || db.Failed != 0 {
		t.Errorf("got %d and %d failed queries, want 7 and 0", n, db.Failed)
	}
	if n := db.Number(query); n != 0 || db.Failed != 1 {
		t.Errorf("got %d and %d failed queries, want 0 and 1", n, db.Failed)
	}
}
