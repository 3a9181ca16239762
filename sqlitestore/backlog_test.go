package sqlitestore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

func TestLargeBacklog(t *testing.T) {
	t.Parallel()
	const events = 25_000
	db := makeDB(t)
	db.exec(t, `with recursive c(i) as (select 1 union all select i + 1 from c where i < ?1)
		insert into outbox_events (id, event_id, aggregate_type, aggregate_id, event_type, created_at)
		select i, i, 'order', 'hot', 'Done', case i when ?1 then 101 else i end * 1000000 from c`, events)
	db.exec(t, `insert into outbox_leases (destination, lanes, base) values ('unread', -1, 0), ('blocked', -1, ?)`, events)
	db.exec(t, `insert into outbox_held_keys (destination, event_key, lane, at) values ('blocked', 'hot', ?, 0)`, outrider.Lane("hot"))
	s, err := sqlitestore.OpenStream(t.Context(), sqlitestore.Config{Path: db.path})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })

	page, err := s.Scan(t.Context(), store.ScanParams{Destination: "unread", Since: time.Unix(100, 0), Until: time.Unix(102, 0)})
	var rows []string
	for _, e := range page.Events {
		rows = append(rows, e.Row)
	}
	if err != nil || fmt.Sprint(rows) != "[100 101 25000]" {
		t.Errorf("the time range selects %v, error %v", rows, err)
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
