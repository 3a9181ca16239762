package pgstore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// Numbers for people are counted up to a cap, and say so: one that is higher
// takes no longer.
func TestCountsStopAtACap(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	s, db := open(t, pgstore.Config{})
	if _, err := s.Join(ctx, store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Second,
		Destinations: []store.Destination{{Name: "d"}}}); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, event_key)
			select 'a', n, 'T', '{}', null from generate_series(1, 12000) n`,
		`insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, created_at)
			select 'd', -n, 0, '', gen_random_uuid(), 'T', case when n % 4 = 0 then 'WAITING' else 'FAILED' end, now()
			from generate_series(1, 16000) n`,
	} {
		if _, err := db.Exec(sql); err != nil {
			t.Fatal(err)
		}
	}
	got, err := s.Status(ctx)
	if err != nil || len(got.Destinations) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	d, most := got.Destinations[0], store.Count{N: 10_000, Estimate: true}
	if d.Pending != (store.Count{N: 12_000, Estimate: true, Approximate: true}) || d.Failed != most {
		t.Errorf("of 12,000 pending and as many failed it says %+v and %+v", d.Pending, d.Failed)
	}
	if d.Waiting != (store.Count{N: 4000}) {
		t.Errorf("of 4,000 that wait it says %+v", d.Waiting)
	}
}

// What people ask for ends in time, whoever is in its way, and is no burden for
// the server after that.
func TestLooksEnd(t *testing.T) {
	t.Parallel() // it waits for ten seconds
	ctx := context.Background()
	s, db := open(t, pgstore.Config{})
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tx.Rollback() })
	if _, err := tx.Exec(`lock table outbox_leases, outbox_events in access exclusive mode`); err != nil {
		t.Fatal(err)
	}
	for what, f := range map[string]func() error{
		"status": func() error { _, err := s.Status(ctx); return err },
		"list":   func() error { _, err := s.List(ctx, store.ListParams{}); return err },
		"show":   func() error { _, err := s.Show(ctx, "1"); return err },
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			if err := f(); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want an end for want of time", err)
			}
		})
	}
}
