package pgstore_test

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

const (
	addUnreadDestination = `insert into outbox_leases (destination, lanes, base) values ('late', -1, '3:3:')`
	addLateEvent         = `insert into outbox_events (id, aggregate_type, aggregate_id, event_type) values (700, 'a', 'k', 'T')`
	lockIsAwaited        = `select exists (select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock')`
)

// A partition is dropped only if all of it has expired, both when it is listed and
// when it is dropped. Otherwise its expired rows are deleted.
func TestRetentionChecksPartition(t *testing.T) {
	for name, c := range map[string]struct {
		change string
		rows   int
	}{
		"Failed":        {failWhere + `id = 5`, 29},
		"Discarded":     {failWhere + `id = 5; update outbox_exceptions set state = 'DISCARDED'`, 29},
		"Blocked":       {`insert into outbox_held_keys (destination, event_key, lane, base, at) values ('main', 'k3', 0, '3:3:', 0)`, 27},
		"Recent":        {`update outbox_events set created_at = now() + '1 day' where id = 5`, 29},
		"LateCommit":    {addLateEvent, 30},
		"Unread":        {addUnreadDestination, 0},
		"NoDestination": {`delete from outbox_leases`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, db := twoPartitions(t, pgstore.Config{}, 30)
			periods := store.Periods{Published: time.Microsecond}
			execAll(t, db, publishAll)
			segments, _ := listSegments(t, s, periods)
			execAll(t, db, c.change)
			if err := s.Drop(t.Context(), segments[0], nil); !errors.Is(err, store.ErrSegmentChanged) {
				t.Fatalf("drop: %v, want ErrSegmentChanged", err)
			}
			wantRemoval(t, s, periods, removal{events: c.rows})
		})
	}
}

// A commit during the wait for the exclusive lock keeps the partition, even if
// the new event is already published: it is in no archive.
func TestRetentionChecksPartitionUnderLock(t *testing.T) {
	for _, change := range []string{addUnreadDestination, addLateEvent, addLateEvent + `; update outbox_leases set base = '4000000000:4000000000:'`} {
		s, db := twoPartitions(t, pgstore.Config{}, 30)
		pgstore.DropWait(s, time.Minute)
		execAll(t, db, publishAll)
		segments, _ := listSegments(t, s, immediately)
		tx, err := db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tx.Exec(`lock table outbox_events in row exclusive mode; ` + change); err != nil {
			t.Fatal(err)
		}
		dropped := make(chan error, 1)
		go func() { dropped <- s.Drop(t.Context(), segments[0], nil) }()
		untilTrue(t, db, "the drop to wait", lockIsAwaited)
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		if err := <-dropped; !errors.Is(err, store.ErrSegmentChanged) {
			t.Errorf("%s: %v, want ErrSegmentChanged", change, err)
		}
	}
}

// A FAILED event retains neither its neighbors nor later partitions. The partition
// that the sequence is in stays.
func TestRetentionRemovesPartitionsInOrder(t *testing.T) {
	owner, db := twoPartitions(t, pgstore.Config{}, 30)
	maintain := func() {
		if err := owner.Maintain(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	execAll(t, db, some(1200))
	maintain()
	execAll(t, db, `select setval('outbox_events_id_seq', 5000)`, some(2), publishAll, failWhere+`id = 5`)
	maintain()
	s := openCleaner(t, dsnOf(owner))
	wantRemoval(t, s, immediately, removal{events: 29 + 1200 + 2, partitions: 1})
	wantRemoval(t, s, immediately, removal{})
	execAll(t, db, `update outbox_exceptions set state = 'DISCARDED'`)
	wantRemoval(t, s, immediately, removal{events: 1, partitions: 1})
	wantRemoval(t, s, immediately, removal{partitions: 1})
	wantRemoval(t, s, immediately, removal{})
	untilTrue(t, db, "the removal to be recorded", `select first_id = 4200 and not exists (select from outbox_exceptions) from outbox_source`)
	maintain()
}

// After a lock timeout, the next pass deletes rows.
func TestRetentionDuringLongTransaction(t *testing.T) {
	s, db := twoPartitions(t, pgstore.Config{}, 30)
	execAll(t, db, publishAll)
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec(`select from outbox_events`); err != nil {
		t.Fatal(err)
	}
	wantRemoval(t, s, immediately, removal{})
	wantRemoval(t, s, immediately, removal{events: 30})
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	pgstore.DropWait(s, time.Minute)
	wantRemoval(t, s, immediately, removal{partitions: 1})
}

func TestRetentionWithoutOwnershipDeletesRows(t *testing.T) {
	owner, db := twoPartitions(t, pgstore.Config{}, 30)
	name := testdb.DatabaseName(t, dsnOf(owner))
	role := "keep_" + name[max(0, len(name)-20):]
	execAll(t, db, publishAll, `create role `+role+` login`,
		`grant select on outbox_events_id_seq, outbox_source, outbox_leases, outbox_held_keys to `+role,
		`grant select, delete on outbox_events, outbox_exceptions, outbox_journal to `+role)
	t.Cleanup(func() { execAll(t, db, `drop owned by `+role, `drop role `+role) })
	u, err := url.Parse(dsnOf(owner))
	if err != nil {
		t.Fatal(err)
	}
	u.User = url.User(role)
	wantRemoval(t, openCleaner(t, u.String()), immediately, removal{events: 30})
}

// A new destination is registered only after a removal in progress has committed.
func TestRetentionDelaysNewDestination(t *testing.T) {
	s, db := twoPartitions(t, pgstore.Config{}, 3)
	execAll(t, db, publishAll)
	page, err := s.Segments(t.Context(), store.SegmentParams{Periods: immediately, Payloads: true})
	if err != nil {
		t.Fatal(err)
	}
	join := func(name string) error {
		ses, err := s.Join(t.Context(), store.JoinParams{TTL: time.Hour, Grace: time.Second, Destinations: []store.Destination{{Name: name}}})
		if err != nil {
			return err
		}
		return ses.Leave(t.Context())
	}
	joined := make(chan error, 1)
	err = s.ErasePayloads(t.Context(), page.Segments[0], func(context.Context, outrider.Execer) error {
		go func() { joined <- join("late") }()
		untilTrue(t, db, "the new destination to wait", lockIsAwaited)
		return join("main")
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-joined; err != nil {
		t.Error(err)
	}
}
