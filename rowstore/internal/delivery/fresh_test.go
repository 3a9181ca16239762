package delivery

import (
	"database/sql"
	"path/filepath"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// orderedRows returns the mapping of a SQLite table that is ordered by a column, and the sort keys of its three rows.
func orderedRows(t *testing.T, order string) (*mapping.Mapping, []mapping.SortKey) {
	t.Helper()
	pool, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "jobs.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pool.Close() })
	_, err = pool.ExecContext(t.Context(), `create table jobs (id integer primary key, created_at text, sent_at text);
		insert into jobs (created_at) values ('2026-01-01 00:00:01'), ('2026-01-01 00:00:02'), ('2026-01-01 00:00:03')`)
	if err != nil {
		t.Fatal(err)
	}
	db := sqldb.New(pool, outrider.SQLite, sqldb.Options{Prefix: mapping.AdoptedPrefix})
	m, err := mapping.Compile(t.Context(), db, mapping.Spec{Name: "jobs", PublishedAt: "sent_at", Order: []string{order}})
	if err != nil {
		t.Fatal(err)
	}
	keys, err := m.Keys.Select(db.With(t.Context()), `jobs order by id`)
	if err != nil {
		t.Fatal(err)
	}
	return m, keys
}

func TestBurstDoesNotOvertakeAnIsolatedRow(t *testing.T) {
	t.Parallel()
	for order, reorders := range map[string]bool{"id": false, "created_at": true} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			m, keys := orderedRows(t, order)
			if m.Times.ReordersRows() != reorders {
				t.Fatalf("ReordersRows is not %t", reorders)
			}
			earlier, isolated, later := keys[0], keys[1], keys[2]
			l := &lease{tracker: newTracker(), o: &state.Outbox{Mapping: m}}
			b := &freshBuilder{builder: builder{l: l, states: state.NewStateSet(m.Keys)}}
			b.states.Add(&state.DeliveryState{Key: isolated, EventKey: "a", State: state.Failed, Class: state.ClassClaimRejected, BlocksKey: true})
			l.bursts.start("a")

			b.skip(earlier, "a")
			if !l.bursts.hasRows() {
				t.Error("a row before the isolated one has ended the burst")
			}
			b.skip(later, "a")
			served, _ := l.bursts.next(10, 10, func(string) bool { return true })
			expectKeys(t, "rows that a Due claim takes after the isolated row is restored", served)
		})
	}
}
