package pgstore_test

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

var immediately = store.Periods{Published: time.Microsecond, Discarded: time.Microsecond}

const (
	publishAll = `insert into outbox_leases (destination, lanes, base) values ('main', -1, pg_current_snapshot())`
	failWhere  = `insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, created_at)
		select 'main', id, outbox_events.lane, aggregate_id, event_id, event_type, 'FAILED', created_at from outbox_events where `
)

// openCleaner opens a store as the daemon does for retention.
func openCleaner(t *testing.T, dsn string) *pgstore.Store {
	t.Helper()
	s, err := pgstore.Open(t.Context(), pgstore.Config{DSN: dsn, Inspect: true, MaxConns: 2})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	pgstore.DropWait(s, time.Minute)
	return s
}

func listSegments(t *testing.T, s *pgstore.Store, periods store.Periods) (all []store.Segment, pages int) {
	t.Helper()
	for p := (store.SegmentParams{Periods: periods}); pages == 0 || p.After != ""; pages++ {
		page, err := s.Segments(t.Context(), p)
		if err != nil {
			t.Fatal(err)
		}
		all, p.After = append(all, page.Segments...), page.Next
	}
	return all, pages
}

// removal counts what a pass removed.
type removal struct{ events, partitions int }

func cleanUp(t *testing.T, s *pgstore.Store, periods store.Periods) (out removal) {
	t.Helper()
	segments, _ := listSegments(t, s, periods)
	for _, seg := range segments {
		n := 0
		err := s.ReadSegment(t.Context(), seg, func(store.Retained) error { n++; return nil })
		if err == nil {
			err = s.Drop(t.Context(), seg, nil)
		}
		if errors.Is(err, store.ErrSegmentChanged) {
			continue
		}
		if err != nil || int64(n) != seg.Events {
			t.Fatalf("read %d of %d events: %v", n, seg.Events, err)
		}
		if out.events += n; seg.Partition != "" {
			out.partitions++
		}
	}
	return out
}

func wantRemoval(t *testing.T, s *pgstore.Store, periods store.Periods, want removal) {
	t.Helper()
	if got := cleanUp(t, s, periods); got != want {
		t.Fatalf("removed %+v, want %+v", got, want)
	}
}

// Rows and a partition are removed while writers commit out of order and a relay
// delivers. Every event arrives once and in order.
func TestRetentionWithRelayAndWriters(t *testing.T) {
	s, db := twoPartitions(t, pgstore.Config{}, 0)
	execAll(t, db, `select setval('outbox_events_id_seq', 1550)`)
	cleaner, h, sk := openCleaner(t, dsnOf(s)), newHistory(t, dsnOf(s)), memsink.New(memsink.Config{})
	pgstore.DropWait(cleaner, 200*time.Millisecond)
	h.hold = 0.3
	relaying(t, s, sk, relay.Config{MaxRecords: 10, KeyShare: 2})
	wait, _ := h.run(t, 6, 40)
	removed := 0
	testkit.Until(t, "the oldest partition to be dropped", func() bool {
		removed += cleanUp(t, cleaner, immediately).events
		return partitions(t, db)[0] != "FOR VALUES FROM (MINVALUE) TO ('1600')"
	})
	wait()
	testkit.Until(t, "all events to be removed", func() bool {
		removed += cleanUp(t, cleaner, immediately).events
		return removed == total(h.want)
	})
	got := &arrived{last: map[string]int{}}
	for _, m := range sk.Messages() {
		n, err := strconv.Atoi(string(m.Payload))
		if err != nil {
			t.Fatal(err)
		}
		got.note(m.Key, n)
	}
	if lost := h.lost(got); lost != 0 || got.breaks != 0 || got.again != 0 {
		t.Errorf("%d lost, %d out of order, %d repeated", lost, got.breaks, got.again)
	}
	execAll(t, db, some(1))
	arrive(t, sk, removed+1, "after the table was emptied")
}

// A pass stops at the first page of recent events. Beyond that page it finds
// discarded events, whose period starts at the discard. A delayed event's period
// starts when it becomes available. The test uses a pooler.
func TestRetentionStopsAtRecentEvents(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	execAll(t, db, `insert into outbox_events (aggregate_type, aggregate_id, event_type, created_at, available_at)
		select 'a', 'k', 'T', now() - case when i <= 500 then interval '2 days' else '2 hours' end, case when i = 1 then now() end
		from generate_series(1, 6000) i`,
		publishAll, failWhere+`id in (5000, 5001)`, `update outbox_exceptions set state = 'DISCARDED' where id = 5000`)
	s = openCleaner(t, testdb.Pooler(t, testdb.DatabaseName(t, dsnOf(s))))
	if n, err := s.Skip(t.Context(), store.Target{ID: "5001"}); n != 1 || err != nil {
		t.Fatalf("skipped %d: %v", n, err)
	}
	periods := store.Periods{Published: 24 * time.Hour, Discarded: time.Hour}
	if _, pages := listSegments(t, s, periods); pages != 3 {
		t.Errorf("the pass has %d pages, want 3", pages)
	}
	wantRemoval(t, s, periods, removal{events: 499 + 1})
	if err := errors.Join(second(s.ReplicationLag(t.Context())), second(s.Trim(t.Context(), time.Hour, 10))); err != nil {
		t.Error(err)
	}
}

// Positions from another cluster do not show that an event was delivered.
func TestRetentionWaitsForRebase(t *testing.T) {
	s, db := twoPartitions(t, pgstore.Config{}, 3)
	execAll(t, db, publishAll)
	segments, _ := listSegments(t, s, immediately)
	execAll(t, db, `update outbox_source set system_identifier = '1'`)
	if _, err := s.Segments(t.Context(), store.SegmentParams{Periods: immediately}); err == nil {
		t.Error("listed events before the rebase")
	}
	if s.Drop(t.Context(), segments[0], nil) == nil {
		t.Error("dropped events before the rebase")
	}
}
