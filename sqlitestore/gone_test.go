package sqlitestore_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// Somebody deletes the rows of events that are not done with. They are found and
// decided about all the same: they were counted, held their keys back, and
// nothing named them.
func TestGoneEvents(t *testing.T) {
	for name, o := range map[string]store.Outcome{
		"Waiting": {State: store.Waiting, Attempts: 1, Class: "refused"},
		"Failed":  {State: store.Failed, Attempts: 1, Class: "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			db := makeDB(t)
			s := open(t, sqlitestore.Config{Path: db.path})
			in, op := s.(store.Inspector), s.(store.Operator)
			ses := join(t, s, time.Hour)
			l := acquire(t, ses)
			next := func(kind store.Kind) (rows []string) {
				t.Helper()
				c, err := ses.Claim(ctx, store.ClaimParams{Lease: l, Kind: kind, MaxRecords: 10, MaxBytes: 1 << 20})
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range c.Records {
					rows = append(rows, r.Row)
				}
				return rows
			}
			db.exec(t, oneEvent)
			c := claim(t, ses, l, 10)
			for _, p := range []store.CommitParams{
				{Lease: l, Start: []*store.Claim{c}},
				{Lease: l, Settle: []store.Settlement{{Claim: c, Outcomes: []store.Outcome{o}}}},
			} {
				if err := ses.Commit(ctx, p); err != nil {
					t.Fatal(err)
				}
			}
			db.exec(t, `insert into outbox_leases (destination, lanes) select 'other', lanes from outbox_leases`)
			db.exec(t, `insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, created_at)
				select 'other', id, lane, event_key, event_id, event_type, 'FAILED', created_at from outbox_exceptions`)
			db.exec(t, `insert into outbox_leases (destination, lanes) select 'third', lanes from outbox_leases limit 1`)
			db.exec(t, `delete from outbox_events`)
			next(store.Due)

			list := func(want int, p store.ListParams) []store.Entry {
				t.Helper()
				page, err := in.List(ctx, p)
				if err != nil || len(page.Entries) != want {
					t.Fatalf("list %+v: %+v, %v; want %d entries", p, page, err, want)
				}
				return page.Entries
			}
			e := list(2, store.ListParams{State: store.Failed})[0]
			list(2, store.ListParams{})
			list(2, store.ListParams{Key: e.Key})
			list(1, store.ListParams{State: store.Failed, Key: e.Key, Destination: "main"})
			for _, id := range []string{e.Row, e.EventID} {
				d, err := in.Show(ctx, id)
				if err != nil || len(d) != 1 || len(d[0].Entries) != 2 {
					t.Fatalf("show %s: %+v, %v", id, d, err)
				}
				if r := d[0].Record; r.ID != e.EventID || r.Row != "1" || r.Key == "" || r.Type == "" || r.Lane != outrider.Lane(r.Key) || r.CreatedAt.IsZero() {
					t.Errorf("show %s: %+v", id, r)
				}
			}

			for _, target := range []store.Target{{ID: "1"}, {ID: e.EventID}, {Rows: []string{"1"}}} {
				target.Destination = "main"
				if n, err := op.Retry(ctx, target); n != 1 || err != nil {
					t.Fatalf("retry %+v: %d, %v", target, n, err)
				}
				list(1, store.ListParams{State: store.Waiting})
				next(store.Due)
				if e := list(2, store.ListParams{State: store.Failed})[0]; !strings.Contains(e.Message, "was deleted") {
					t.Errorf("retried, it stands as %+v", e)
				}
			}
			if n, err := op.Skip(ctx, store.Target{ID: e.EventID}); n != 2 || err != nil {
				t.Fatalf("skip: %d, %v", n, err)
			}
			list(2, store.ListParams{State: store.Discarded})
			list(0, store.ListParams{})
			db.exec(t, oneEvent)
			if rows := append(next(store.Fresh), next(store.Due)...); !slices.Equal(rows, []string{"2"}) {
				t.Errorf("behind the one that was skipped comes %v", rows)
			}
		})
	}
}
