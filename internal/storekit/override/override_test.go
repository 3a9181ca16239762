package override_test

import (
	"database/sql"
	"errors"
	"strconv"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// A redrive fills the table faster than PostgreSQL analyzes it, so the plans are those of the
// empty table. The settings are those of pgstore.
func TestCostDoesNotGrowWithTheTable(t *testing.T) {
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := sql.Open("pgx", testdb.Postgres(t))
	check(err)
	defer db.Close()
	_, err = migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Ops})
	check(err)
	tx, err := db.BeginTx(ctx, nil)
	check(err)
	defer tx.Rollback()
	_, err = tx.Exec(`set enable_seqscan = off; set enable_bitmapscan = off; set plan_cache_mode = force_generic_plan`)
	check(err)

	table, conn := override.Table{Dialect: outrider.Postgres, Source: "outbox_events"}, override.SQL(tx)
	const batch, batches = 50, 20
	for first := 0; first < batch*batches; first += batch {
		var rows []string
		overrides := map[string]store.Override{}
		for id := first; id < first+batch; id++ {
			rows = append(rows, strconv.Itoa(id))
			overrides[strconv.Itoa(id)] = store.Override{Target: "other"}
		}
		check(errors.Join(table.Put(ctx, conn, "main", rows, overrides), table.Put(ctx, conn, "main", rows, overrides)))
		check(table.Delete(ctx, conn, rows[:2]))
		set, err := table.Load(ctx, conn, "main", rows)
		if check(err); len(set) != batch-2 {
			t.Fatalf("loaded %d overrides, want %d", len(set), batch-2)
		}
	}
	var read int
	check(tx.QueryRow(`select seq_tup_read + idx_tup_fetch from pg_stat_xact_user_tables where relname = 'outbox_overrides'`).Scan(&read))
	if read > 4*batch*batches {
		t.Errorf("%d rows were read for %d overrides", read, batch*batches)
	}
}
