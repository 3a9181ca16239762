package mystore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

// The rows that diagnosis reads depend neither on the history nor on the number of failures.
func TestDiagnosisPlans(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		db.exec(t, `insert into outbox_sources (source, destination, number) values ('outbox_events', 'main', 1)`)
		s, ctx := db.open(t, mystore.Config{MaxConns: 1}), t.Context()
		scan := func(p store.ScanParams) func() error {
			return func() error { _, err := s.Scan(ctx, p); return err }
		}
		failed := []store.State{store.Failed}
		calls := map[string]func() error{
			"status":        func() error { _, err := s.Status(ctx); return err },
			"show":          func() error { _, err := s.Show(ctx, "10500"); return err },
			"first page":    scan(store.ScanParams{}),
			"failed":        scan(store.ScanParams{States: failed}),
			"newest failed": scan(store.ScanParams{States: failed, Descending: true}),
			"later page":    scan(store.ScanParams{States: failed, After: "15000"}),
			"failures": func() error {
				groups, err := s.CountFailures(ctx, "", 10)
				if len(groups) != 1 || groups[0].Count != (store.Count{N: 10_000, Estimate: true}) {
					t.Errorf("failures are %+v", groups)
				}
				return err
			},
		}
		previous := map[string]int64{}
		for range 2 {
			db.fill(t, "PUBLISHED", 10_000)
			db.fill(t, "FAILED", 11_000)
			db.exec(t, `insert ignore into outbox_exceptions (source, row_id, event_key, lane, state, live, holds, message)
				select 'outbox_events', unhex(hex(id | 1 << 63)), order_key, 0, 'FAILED', 0, 0, concat('order ', id) from outbox_events where state = 'FAILED'`)
			db.exec(t, `analyze table outbox_events, outbox_exceptions`)
			for name, call := range calls {
				began := time.Now()
				read := mystore.RowsRead(t, s, func() {
					if err := call(); err != nil {
						t.Fatal(err)
					}
				})
				t.Logf("%s: %d rows read in %v", name, read, time.Since(began))
				if before, ok := previous[name]; ok && read > before+1000 {
					t.Errorf("%s read %d rows, and %d at half the size", name, read, before)
				}
				previous[name] = read
			}
		}
	})
}

// A time range in the middle of the table is complete in one page, which is the last.
func TestScanTimeRange(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		const start, gap = 1_700_000_000, 100_000
		for i := 1; i <= 9; i++ {
			db.exec(t, fmt.Sprintf(`insert into outbox_events (id, aggregate_type, aggregate_id, event_type, created_at)
				values (%d, 'a', 'k', 'T', from_unixtime(%d))`, i*gap, start+i))
		}
		s := db.open(t, mystore.Config{})
		for want, p := range map[string]store.ScanParams{
			"[400000 500000 600000]": {},
			"[600000 500000 400000]": {Descending: true, FromRow: "1", ToRow: "900000"},
			"[500000]":               {FromRow: "500000", ToRow: "500000"},
			"[600000]":               {After: "500000"},
		} {
			p.Since, p.Until = time.Unix(start+4, 0), time.Unix(start+7, 0)
			page, err := s.Scan(t.Context(), p)
			var rows []string
			for _, e := range page.Events {
				rows = append(rows, e.Row)
			}
			if err != nil || fmt.Sprint(rows) != want || page.Next != "" {
				t.Errorf("got %v, next %q, error %v; want %s", rows, page.Next, err, want)
			}
		}
	})
}
