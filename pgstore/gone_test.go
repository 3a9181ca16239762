package pgstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/pgstore"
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
			x := newSole(t, store.ClaimParams{})
			x.add("a")
			x.round(o)
			x.exec(`insert into outbox_leases (destination, lanes, base) select 'other', lanes, base from outbox_leases`)
			x.exec(`insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, created_at)
				select 'other', id, lane, event_key, event_id, event_type, 'FAILED', created_at from outbox_exceptions`)
			x.exec(`delete from outbox_events`)
			x.claim(store.Due)

			list := func(want int, p store.ListParams) []store.Entry {
				t.Helper()
				page, err := x.store.List(x.ctx, p)
				if err != nil || len(page.Entries) != want {
					t.Fatalf("list %+v: %+v, %v; want %d entries", p, page, err, want)
				}
				return page.Entries
			}
			list(2, store.ListParams{})
			list(2, store.ListParams{Key: "a"})
			list(1, store.ListParams{State: store.Failed, Destination: "d"})
			e := list(2, store.ListParams{State: store.Failed})[0]
			for _, id := range []string{e.Row, e.EventID} {
				d, err := x.store.Show(x.ctx, id)
				if err != nil || len(d) != 1 || len(d[0].Entries) != 2 {
					t.Fatalf("show %s: %+v, %v", id, d, err)
				}
				if r := d[0].Record; r.ID != e.EventID || r.Row != "1" || r.Key != "a" || r.Type != "T" || r.Lane != outrider.Lane("a") || r.CreatedAt.IsZero() {
					t.Errorf("show %s: %+v", id, r)
				}
			}

			act := func(f func(*pgstore.Store) (int, error), want int) {
				t.Helper()
				if n, err := f(x.store); n != want || err != nil {
					t.Fatalf("%d events, %v; want %d", n, err, want)
				}
			}
			for _, target := range []store.Target{{ID: "1"}, {ID: e.EventID}, {Rows: []string{"1"}}} {
				target.Destination = "d"
				act(func(s *pgstore.Store) (int, error) { return s.Retry(x.ctx, target) }, 1)
				list(1, store.ListParams{State: store.Waiting})
				x.claim(store.Due)
				if e := list(2, store.ListParams{State: store.Failed})[0]; !strings.Contains(e.Message, "was deleted") || time.Since(e.LastFailure) > time.Hour {
					t.Errorf("retried, it stands as %+v", e)
				}
			}
			act(func(s *pgstore.Store) (int, error) { return s.Skip(x.ctx, store.Target{ID: e.EventID}) }, 2)
			list(2, store.ListParams{State: store.Discarded})
			list(0, store.ListParams{})
			x.add("a")
			x.want("behind the one that was skipped", "a")
		})
	}
}
