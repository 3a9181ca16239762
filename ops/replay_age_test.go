package ops_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// addOld inserts a row of a type that is some days old.
func (b *bulkFixture) addOld(rowType string, days int) {
	b.added++
	created := fmt.Sprintf("now() - interval '%d' day", days)
	if b.dialect == outrider.SQLite {
		created = fmt.Sprint(time.Now().UTC().AddDate(0, 0, -days).UnixMicro())
	}
	columns, values := "aggregate_type, aggregate_id, event_type", fmt.Sprintf("'order', 'k%d', '%s'", b.added, rowType)
	if b.table == "outbox_tasks" {
		columns, values = "task_type", "'"+rowType+"'"
	}
	b.exec(fmt.Sprintf("insert into %s (%s, payload, created_at) values (%s, '1', %s)", b.table, columns, values, created))
}

func (b *bulkFixture) apply(action store.Action, rows ...string) {
	b.Helper()
	changed, err := b.events.Apply(b.Context(), store.ApplyParams{Action: action, Destination: "main", Rows: rows}, nil)
	b.check(err)
	equal(b.fixture, "changed rows", len(changed), len(rows))
}

// wantAges checks, in whole days, the oldest row that is not of the type Paid and the oldest that is.
// Both must breach an SLA of a nanosecond.
func (b *bulkFixture) wantAges(when string, others, paid int) {
	b.Helper()
	s := b.newService(ops.ServiceConfig{SLAs: []ops.SLA{{Destination: "main", MaxAge: 1}, {Destination: "main", Type: "Paid", MaxAge: 1}}})
	var o ops.Overview
	testkit.Until(b, when+": both SLAs are breached", func() bool {
		var err error
		o, err = s.Overview(b.Context())
		b.check(errors.Join(err, o.ReportErr))
		return o.SLA.Ages[0].Breached && o.SLA.Ages[1].Breached
	})
	days := func(seconds float64) int { return int(seconds/86400 + 0.5) }
	got := [3]int{days(o.Status.Destinations[0].OldestPendingSeconds), days(o.SLA.Ages[0].AgeSeconds), days(o.SLA.Ages[1].AgeSeconds)}
	equal(b.fixture, when, got, [3]int{max(others, paid), others, paid})
}

func TestReplayedEventsAgeFromTheirRelease(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "mysql-stream", "sqlite"}, func(f *fixture) {
		b := &bulkFixture{fixture: f, table: "outbox_events", events: f.store}
		b.addOld("Placed", 3)
		b.addOld("Paid", 3)
		stop := b.startRelay([]relay.Destination{{Name: "main"}})
		b.await(store.Published, 2)
		b.reject(anyPayload)
		b.addOld("Paid", 2)
		b.await(store.Failed, 1)
		stop()

		b.apply(store.Replay, "1", "2")
		b.wantAges("released", 0, 0)

		proceed, latencies := make(chan struct{}), make(chan time.Duration, 10)
		to := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
			select {
			case <-proceed:
			case <-f.Context().Done():
			}
			return memsink.Deliver
		}})
		r := f.steadyRelay(relay.Config{Store: b.events, Logger: slog.New(slog.DiscardHandler), Destinations: []relay.Destination{{Name: "main", Sink: to}},
			Hooks: relay.Hooks{Event: func(_ string, _ *outrider.Record, o relay.EventOutcome) { latencies <- o.Latency }}})
		stop = f.background(func(ctx context.Context) { _ = r.Run(ctx) })
		b.await(store.InHand, 2)
		b.wantAges("in flight", 0, 0)
		close(proceed)
		b.await(store.Published, 2)
		stop()
		for range 2 {
			equal(f, "latency", (<-latencies).Round(time.Hour), 0)
		}

		b.apply(store.Replay, "1", "2")
		b.apply(store.Redrive, "3")
		b.wantAges("redriven behind a replay", 0, 2)
		b.addOld("Placed", 1)
		b.wantAges("live behind a replay", 1, 2)
	})
}

func TestReplayedTasksAgeFromTheirRelease(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql", "sqlite"}, func(f *fixture) {
		b := &bulkFixture{fixture: f, table: "outbox_tasks", events: f.openTasks()}
		type taskTable interface {
			Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
		}
		tasks, err := b.events.(taskTable).Tasks(f.Context(), "main", time.Hour)
		f.check(err)
		b.addOld("Placed", 3)
		b.addOld("Paid", 3)
		b.wantAges("live", 3, 3)
		b.exec("update outbox_tasks set status = 'DONE'")
		b.apply(store.Replay, "1", "2")
		b.wantAges("released", 0, 0)

		ages := make(chan time.Duration, 10)
		w, err := task.New(task.Config{Tasks: tasks, Logger: slog.New(slog.DiscardHandler), Do: func(_ context.Context, t *store.Task) error {
			ages <- time.Since(t.WaitingSince())
			return nil
		}})
		f.check(err)
		f.background(w.Run)
		b.await(store.Published, 2)
		equal(f, "age at the start", (<-ages).Round(time.Hour), 0)
	})
}
