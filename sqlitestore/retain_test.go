package sqlitestore_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// cleanUp reads and drops the segments of one pass.
func cleanUp(t *testing.T, s store.Store, periods store.Periods) (events, pages int) {
	t.Helper()
	r := s.(store.SQLStore)
	for p := (store.SegmentParams{Periods: periods}); pages == 0 || p.After != ""; pages++ {
		page, err := r.Segments(t.Context(), p)
		for _, seg := range page.Segments {
			err = errors.Join(err,
				r.ReadSegment(t.Context(), seg, func(store.Retained) error { events++; return nil }),
				r.Drop(t.Context(), seg, nil))
		}
		if err != nil {
			t.Fatal(err)
		}
		p.After = page.Next
	}
	return events, pages
}

// publishedHistory returns an outbox of schema version 1 with n published events
// that are two hours old.
func publishedHistory(t *testing.T, n int) (*testDB, *sqlitestore.Stream) {
	t.Helper()
	db := makeDB(t)
	if _, err := migrate.Down(t.Context(), db.DB, migrate.Options{Dialect: outrider.SQLite, To: 1}); err != nil {
		t.Fatal(err)
	}
	db.fill(t, n)
	db.exec(t, `update outbox_events set created_at = created_at - 7200000000`)
	db.exec(t, `insert into outbox_leases (destination, lanes, base) values ('main', -1, ?)`, n)
	return db, open(t, sqlitestore.Config{Path: db.path}).(*sqlitestore.Stream)
}

// A pass uses indexes and stops at the first page of recent events. Beyond that
// page it finds discarded events, whose period starts at the discard.
func TestRetentionStopsAtRecentEvents(t *testing.T) {
	db, s := publishedHistory(t, 8000)
	db.exec(t, `update outbox_events set created_at = case when id <= 1000 then 9223372036854775807 else 0 end where id <= 1500`)
	db.exec(t, `insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, created_at)
		values ('main', 7000, 0, '', '', '', 'DISCARDED', 0), ('main', 7001, 0, '', '', '', 'FAILED', 0)`)
	if n, err := s.Skip(t.Context(), store.Target{ID: "7001"}); n != 1 || err != nil {
		t.Fatalf("skipped %d: %v", n, err)
	}
	queries := sqlitestore.Record(s)
	if events, pages := cleanUp(t, s, store.Periods{Published: 24 * time.Hour, Discarded: time.Hour}); events != 501 || pages != 4 {
		t.Errorf("removed %d events in %d pages, want 501 in 4", events, pages)
	}
	if _, err := s.Trim(t.Context(), time.Hour, 10); err != nil {
		t.Fatal(err)
	}
	for _, q := range queries() {
		if strings.Contains(q, "outbox_") {
			db.checkPlan(t, q)
		}
	}
}

// Removing every event does not look like a reset of the ids. After a real reset,
// an undelivered event with a reused id is kept.
func TestRetentionAndResetIDs(t *testing.T) {
	db, s := publishedHistory(t, 10)
	p := store.SegmentParams{Periods: store.Periods{Published: time.Hour}}
	if n, _ := cleanUp(t, s, p.Periods); n != 10 {
		t.Fatalf("removed %d events, want 10", n)
	}
	if err := s.Maintain(t.Context()); err != nil {
		t.Fatal(err)
	}
	db.setNextID(t, 1)
	db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, created_at) values ('a', 'b', 'T', 0)`)
	if page, err := s.Segments(t.Context(), p); err == nil {
		t.Errorf("listed %+v after a reset", page)
	}
}
