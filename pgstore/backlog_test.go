package pgstore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestScanFindsBackdatedEvents(t *testing.T) {
	t.Parallel()
	s := openStore(t)
	_, err := s.pool.Exec(t.Context(), fmt.Sprintf(historySQL, 15_000, 0)+`;
		insert into outbox_events (tx_id, id, aggregate_type, aggregate_id, event_type, created_at)
		select '3', 200000 * g, 'order', 'late', 'Placed', to_timestamp(case when g = 8 then 101 else 20000 end) from generate_series(1, 9) g`)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []store.ScanParams{{}, {Descending: true}, {States: []store.State{store.Published}, Limit: 1}} {
		p.Since, p.Until = time.Unix(100, 0), time.Unix(102, 0)
		var rows []string
		for more := true; more; more = p.After != "" {
			page, err := s.Scan(t.Context(), p)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range page.Events {
				rows = append(rows, e.Row)
			}
			p.After = page.Next
		}
		if slices.Sort(rows); fmt.Sprint(rows) != "[100 101 1600000]" {
			t.Errorf("%+v: got %v", p, rows)
		}
	}
}

func TestPendingIsEstimatedAboveTheCap(t *testing.T) {
	t.Parallel()
	s := openStore(t)
	const events = 25_000
	_, err := s.pool.Exec(t.Context(), fmt.Sprintf(`
		insert into outbox_events (tx_id, id, aggregate_type, aggregate_id, event_type)
		select '3', case when g > 20000 then g + 1000000000 else g end, 'order', 'hot', 'Placed' from generate_series(1, %d) g;
		insert into outbox_leases (destination, lanes, base) values ('unread', 255, '3:3:'), ('unread', -256, '3:3:'), ('blocked', -1, '4:4:');
		insert into outbox_held_keys (destination, event_key, lane, base, target, at)
		select 'blocked', 'hot', e.lane, '3:3:', '4:4:', 0 from outbox_events e limit 1`, events))
	if err != nil {
		t.Fatal(err)
	}
	status, err := s.Status(t.Context())
	if err != nil || len(status.Destinations) != 2 {
		t.Fatal(status, err)
	}
	for _, d := range status.Destinations {
		if n := d.Pending; !n.Estimate || n.N < events*0.95 || n.N > events*1.05 {
			t.Errorf("%s: %+v pending, want about %d", d.Name, n, events)
		}
	}
}
