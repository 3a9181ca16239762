package sqlitestore_test

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// Numbers for people are counted up to a cap, and say so: one that is higher
// takes no longer.
func TestCountsStopAtACap(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	db := makeDB(t)
	s := open(t, sqlitestore.Config{Path: db.path})
	if _, err := s.Join(ctx, store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Second,
		Destinations: []store.Destination{{Name: "d"}}}); err != nil {
		t.Fatal(err)
	}
	db.exec(t, `with recursive n(n) as (select 1 union all select n + 1 from n where n < 12000)
		insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, event_key) select 'a', n, 'T', '{}', null from n`)
	got, err := s.(store.Inspector).Status(ctx)
	if err != nil || len(got.Destinations) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	if p := got.Destinations[0].Pending; p != (store.Count{N: 12_000, Estimate: true, Approximate: true}) {
		t.Errorf("of 12,000 pending it says %+v", p)
	}
}
