package ops_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// proxied opens the database of f again. few fails if work takes more than limit round
// trips on the new connections. On SQLite, it only calls work.
func proxied(f *fixture) (_ *fixture, few func(limit int, work func())) {
	if f.dialect == outrider.SQLite {
		return f, func(_ int, work func()) { work() }
	}
	u, err := url.Parse(f.dsn)
	f.check(err)
	proxy := faults.NewProxy(f, u.Host)
	u.Host = proxy.Addr()
	return open(f.T, f.dialect, u.String()), func(limit int, work func()) {
		f.Helper()
		before := proxy.RoundTrips()
		work()
		n := proxy.RoundTrips() - before
		f.Logf("%d round trips", n)
		if n > limit {
			f.Errorf("want at most %d round trips", limit)
		}
	}
}

func TestRoundTripsToSaveDifferentErrors(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		f, few := proxied(f)
		db, err := opsdb.New(f.db, f.dialect)
		f.check(err)
		op, items, changes := opsdb.Operation{ID: "op"}, make([]opsdb.Item, 600), opsdb.ItemChanges{}
		for n := range items {
			items[n] = opsdb.Item{Operation: op.ID, SortKey: fmt.Sprint(n), Row: fmt.Sprint("é'?", n), State: opsdb.ItemQueued}
			changes.Add(items[n], opsdb.ItemFailed, items[n].Row)
		}
		f.check(db.Operations.Create(f.Context(), op, nil, time.Hour))
		f.check(db.Items.Insert(f.Context(), items))
		few(20, func() {
			f.check(db.Transact(f.Context(), func(ctx context.Context, tx *sql.Tx) error {
				return db.Items.Save(ctx, tx, &op, time.Hour, changes)
			}))
		})
		equal(f, "items with their own error", f.count(`outbox_operation_items where state = 'failed' and detail = row_id`), 600)
	})
}
