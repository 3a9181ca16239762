package ops_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

func TestOnlyExpiredEventsAreDeleted(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		_, err := migrate.Down(f.Context(), f.db, migrate.Options{Dialect: f.dialect, Set: migrate.Ops})
		f.check(err)
		f.publish() // its dry runs need no ops tables
		f.enqueue(1)
		var last ops.Run
		c := f.cleaner(f.store, ops.Config{Destinations: []string{"main"}, Progress: func(r ops.Run) {
			equal(f, "at most one batch per report", r.Deleted-last.Deleted <= batch, true)
			last = r
		}})
		f.run(c, migrate.ErrMissing)
		equal(f, "Pause reports missing tables", errors.Is(c.Pause(f.Context(), "", ""), migrate.ErrMissing), true)
		f.migrate(migrate.Ops)

		unconfigured, err := ops.NewCleaner(f.store, ops.Config{DB: f.db, Dialect: f.dialect, Job: "outbox_events"})
		f.check(err)
		f.run(unconfigured, ops.ErrPolicy)
		f.run(f.cleaner(f.store, ops.Config{Destinations: []string{"main", "new"}}), ops.ErrNotJoined)
		f.run(f.cleaner(f.store, ops.Config{Policy: ops.Policy{Published: time.Hour, Discarded: time.Second}}), nil)
		equal(f, "events", f.count("outbox_events"), expired+1)

		r := f.run(c, nil)
		equal(f, "deleted", r.Deleted, expired)
		equal(f, "events", f.count("outbox_events"), 1)
		equal(f, "last report", last, r)
		recorded := f.history(c)[0]
		r.FinishedAt = recorded.FinishedAt
		equal(f, "history", recorded, r)
	})
}

func TestFormerOwnerIsFenced(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.publish()
		db, err := opsdb.New(f.db, f.dialect)
		f.check(err)
		c := f.cleaner(hookedStore{f.store, at("drop", 2, func() error {
			f.run(f.cleaner(f.store, ops.Config{}), ops.ErrBusy)
			f.run(f.cleaner(f.store, ops.Config{Job: "other", Policy: ops.Policy{Published: time.Hour}}), nil)
			f.expireLease()
			_, err := db.Jobs.Acquire(f.Context(), opsdb.AcquireParams{Job: "outbox_events", Owner: "successor", TTL: time.Hour})
			return err
		})}, ops.Config{})
		f.run(c, ops.ErrLeaseLost)
		equal(f, "events", f.count("outbox_events"), expired-batch)
		equal(f, "owner", f.status(c).Owner, "successor")
		equal(f, "outcome", f.history(c)[1].Outcome, ops.Interrupted)
	})
}

func TestCompetingDaemonsShareOneSchedule(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql"}, func(f *fixture) {
		f.publish()
		for range 6 {
			f.background(f.cleaner(f.store, ops.Config{}).Run)
		}
		c := f.cleaner(f.store, ops.Config{})
		testkit.Until(f, "a run completes", func() bool { return !f.status(c).LastCompletedAt.IsZero() })
		f.run(c, nil) // the daemons are idle
		runs := f.history(c)
		equal(f, "runs", len(runs), 2)
		equal(f, "deleted by the daemon", runs[1].Deleted, expired)
		equal(f, "manual", runs[1].Manual, false)

		f.background(f.cleaner(f.store, ops.Config{Policy: ops.Policy{Interval: 10 * time.Millisecond}}).Run)
		testkit.Until(f, "runs repeat", func() bool { return len(f.history(c)) > 4 })
	})
}

func TestLeaseIsRenewedDuringSlowStep(t *testing.T) {
	testkit.Timed(t, "the renewal of a lease on the real clock")
	eachDatabase(t, func(f *fixture) {
		f.run(f.cleaner(hookedStore{f.store, at("list", 1, func() error {
			f.expireLease()
			testkit.Until(f, "the lease is renewed", func() bool { return f.count(`outbox_cleanup_jobs where expires_at > 1`) == 1 })
			return nil
		})}, ops.Config{LeaseTTL: time.Second}), nil)
	})
}

func TestPauseBlackoutAndCancellationStopRun(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.publish()
		operator := f.cleaner(f.store, ops.Config{})
		requireStop := func(outcome ops.Outcome, batches int64) {
			f.Helper()
			equal(f, "outcome", f.history(operator)[0].Outcome, outcome)
			equal(f, "events", f.count("outbox_events"), expired-batches*batch)
		}
		pause := func() error { return operator.Pause(f.Context(), "ann", "it's {now}?") }
		f.run(f.cleaner(hookedStore{f.store, at("drop", 2, pause)}, ops.Config{}), ops.ErrPaused)
		f.run(operator, ops.ErrPaused)
		requireStop(ops.Paused, 1)
		equal(f, "reason", f.status(operator).PauseReason, "it's {now}?")
		f.check(operator.Resume(f.Context()))

		peak, err := ops.ParseWindow(nil, "09:00", "18:00", "UTC")
		f.check(err)
		hour := 8
		c := f.cleaner(hookedStore{f.store, at("committed", 1, func() error { hour++; return nil })},
			ops.Config{Policy: ops.Policy{Blackouts: []ops.Window{peak}}})
		c.SetClock(func() time.Time { return time.Date(2026, 1, 5, hour, 0, 0, 0, time.UTC) })
		f.run(c, ops.ErrBlackout)
		equal(f, "outcome of a refused run", f.run(c, ops.ErrBlackout).Outcome, "")
		requireStop(ops.Blackout, 2)

		ctx, cancel := context.WithCancel(f.Context())
		defer cancel()
		_, err = f.cleaner(hookedStore{f.store, at("committed", 1, func() error { cancel(); return nil })}, ops.Config{}).RunOnce(ctx, ops.RunOptions{})
		equal(f, "canceled", errors.Is(err, context.Canceled), true)
		requireStop(ops.Interrupted, 3)

		_, err = c.RunOnce(f.Context(), ops.RunOptions{IgnoreBlackouts: true})
		f.check(err)
		requireStop(ops.Completed, expired/batch)
	})
}

// laggingStore reports replication lag once.
type laggingStore struct {
	store.SQLStore
	lag atomic.Int64
}

func (s *laggingStore) ReplicationLag(context.Context) (time.Duration, error) {
	return time.Duration(s.lag.Swap(0)), nil
}

func TestRunBacksOffUnderLoad(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.publish()
		ctx, cancel := context.WithCancel(f.Context())
		defer cancel()
		var reasons string
		progress := func(r ops.Run) {
			if r.Waiting != "" {
				reasons += r.Waiting + ";"
				equal(f, "events during back-off", f.count("outbox_events"), expired)
				cancel()
			}
		}
		_, _ = f.cleaner(f.store, ops.Config{Progress: progress, Policy: ops.Policy{MaxLatency: 1}}).RunOnce(ctx, ops.RunOptions{})
		s := &laggingStore{SQLStore: f.store}
		s.lag.Store(int64(time.Hour))
		r := f.run(f.cleaner(s, ops.Config{Progress: progress, Policy: ops.Policy{MaxReplicationLag: time.Second, Share: 0.5}}), nil)
		equal(f, "reasons", reasons, "latency;replication_lag;")
		equal(f, "deleted", r.Deleted, expired)
	})
}

// journalStore has a journal whose entries are eight days old.
type journalStore struct {
	store.SQLStore
	entries, calls atomic.Int64
}

func (s *journalStore) Trim(_ context.Context, keep time.Duration, limit int) (n int64, err error) {
	if keep < 8*24*time.Hour {
		n = min(s.entries.Load(), int64(limit))
	}
	s.entries.Add(-n)
	s.calls.Add(1)
	return n, nil
}

func TestPauseStopsTrimmingButNotPartitionCreation(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := &journalStore{SQLStore: f.store}
		s.entries.Store(12)
		c := f.cleaner(s, ops.Config{})
		f.check(c.Pause(f.Context(), "", ""))
		stop := f.background(c.Run)
		testkit.Until(f, "Trim is called", func() bool { return s.calls.Load() > 0 })
		stop()
		f.check(c.Resume(f.Context()))
		equal(f, "trimmed", f.run(c, nil).Trimmed, 12)
	})
}

func TestHistoryIsTrimmedPerJob(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		c, other := f.cleaner(f.store, ops.Config{}), f.cleaner(f.store, ops.Config{Job: "other"})
		f.run(other, nil)
		f.run(c, nil)
		f.run(c, nil)
		f.exec(fmt.Sprintf(`update outbox_cleanup_jobs set epoch = %d`, opsdb.MaxRuns))
		f.run(c, nil)
		equal(f, "runs", len(f.history(c)), 2)
		equal(f, "runs of the other job", len(f.history(other)), 1)
	})
}

func TestInvalidCheckpointIsDiscarded(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		c := f.cleaner(f.store, ops.Config{})
		f.run(c, nil)
		f.exec(`update outbox_cleanup_jobs set delete_checkpoint = 'invalid'`)
		_, _ = c.RunOnce(f.Context(), ops.RunOptions{}) // the store may reject it
		equal(f, "resumed", f.run(c, nil).Resumed, false)
	})
}

func TestInboxIsCleaned(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.migrate(migrate.Inbox)
		old := `'2020-01-01 00:00:00'`
		if f.dialect == outrider.SQLite {
			old = "1"
		}
		for i := range 12 {
			f.exec(fmt.Sprintf(`insert into inbox_events values ('old', '%d', %s)`, i, old))
		}
		f.exec(`insert into inbox_events (consumer, event_id) values ('new', '0')`)
		c, err := ops.NewInboxCleaner(time.Hour, f.config(ops.Config{Job: "inbox_events"}))
		f.check(err)
		for _, dry := range []bool{true, false} {
			r, err := c.RunOnce(f.Context(), ops.RunOptions{DryRun: dry})
			f.check(err)
			equal(f, "deleted", r.Deleted, 12)
		}
		equal(f, "entries", f.count(`inbox_events`), 1)
	})
}
