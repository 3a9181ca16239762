package mystore_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

func TestLargeBacklog(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		const events = 12_000
		db.exec(t, `insert into outbox_sources (source, destination, number) values ('outbox_events', 'main', 1)`)
		db.fill(t, "PENDING", events-1)
		db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, created_at) values ('a', 'k', 'Imported', now() - interval 2 day)`)
		s := db.open(t, mystore.Config{})
		page, err := s.Scan(t.Context(), store.ScanParams{Until: time.Now().Add(-24 * time.Hour)})
		if err != nil || len(page.Events) != 1 {
			t.Errorf("the time range selects %+v, error %v", page.Events, err)
		}
		status, err := s.Status(t.Context())
		if err != nil || status.Destinations[0].Pending.N != events {
			t.Errorf("status is %+v, error %v", status, err)
		}
	})
}
