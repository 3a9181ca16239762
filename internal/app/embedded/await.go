package embedded

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

const (
	awaitPoll = 10 * time.Millisecond
	maxRows   = 1000
)

// awaiter waits for the work that a test has committed.
type awaiter struct {
	*child
	daemon *daemon.Supervisor
	events *recorder
	tables []*drivers.Service // those of tasks first, because a task can publish an event
	// scopes has a term for the filters of each table. It omits the destinations that only other tests serve.
	scopes map[*drivers.Service]string
	// earlier has the rows that earlier tests have left.
	earlier map[rowKey]bool
}

type rowKey struct{ kind, row, id string }

// serve answers each request with the rows that remain, the failed ones, and then the message settled.
func (a *awaiter) serve(ctx context.Context, requests <-chan request) {
	defer func() {
		for _, t := range a.tables {
			t.Close()
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-requests:
			if err := a.await(ctx, r); err != nil {
				a.out.send("remaining", a.config.Redact("cannot read the tables: "+err.Error()))
			}
			a.out.send("settled", "")
		}
	}
}

func (a *awaiter) open(ctx context.Context) error {
	for _, source := range a.config.WithTaskTables(a.config.Sources...)[len(a.tables):] {
		table, err := drivers.OpenService(ctx, a.config, source, a.log)
		if err != nil {
			return err
		}
		a.tables = append(a.tables, table)
		var names []string
		for _, d := range a.config.DestinationsOf(source.Name) {
			names = append(names, d.Name)
		}
		if len(names) > 0 && !source.IsTasks() {
			a.scopes[table] = " destination:" + strings.Join(names, ",")
		}
	}
	slices.SortStableFunc(a.tables, func(x, y *drivers.Service) int { return cmp.Compare(kindOf(y), kindOf(x)) })
	return nil
}

func kindOf(table *drivers.Service) string {
	if table.Config().Tasks {
		return "task"
	}
	return "event"
}

func (a *awaiter) await(ctx context.Context, r request) error {
	if err := a.open(ctx); err != nil {
		return err
	}
	var settled bool
	remaining := map[rowKey]string{}
	for deadline := time.Now().Add(time.Duration(r.AwaitMillis) * time.Millisecond); ; {
		err := a.unblockListeners(ctx, r.Begin)
		if err != nil {
			return err
		}
		if settled, err = a.isSettled(ctx, remaining); err != nil {
			return err
		}
		if settled || time.Now().After(deadline) || !ctxtime.Sleep(ctx, awaitPoll) {
			break
		}
		clear(remaining)
	}
	if !settled && len(remaining) == 0 {
		a.out.send("remaining", "the handlers keep adding tasks")
	}
	a.events.endWait(r.Begin, remaining)
	failed := map[rowKey]string{}
	err := a.find(ctx, "state:failed", failed)
	if err == nil {
		_, err = a.findBatches(ctx, store.Batch.Stuck, failed)
	}
	for kind, rows := range map[string]map[rowKey]string{"remaining": remaining, "failure": failed} {
		for _, key := range slices.SortedFunc(maps.Keys(rows), func(x, y rowKey) int { return filter.CompareRows(x.row, y.row) }) {
			a.earlier[key] = r.Begin
			a.out.send(kind, rows[key])
		}
	}
	return err
}

// unblockListeners discards, when a test begins, the events that have failed in the listeners of
// earlier tests. They would hold back this test's events with the same keys.
func (a *awaiter) unblockListeners(ctx context.Context, begin bool) error {
	if !begin || len(a.settings.Listeners) == 0 {
		return nil
	}
	for table, scope := range a.scopes {
		page, err := table.Events(ctx, ops.EventsRequest{Where: "state:failed" + scope, Limit: maxRows})
		if err != nil {
			return err
		}
		for _, e := range page.Events {
			if a.settings.listener(e.Destination) == nil {
				continue
			}
			if _, err := table.Config().Store.Skip(ctx, store.Target{Destination: e.Destination, ID: e.Row, AsPublished: true}); err != nil {
				return err
			}
			a.log.Warn("discarded an event that had failed before this test", "listener", e.Destination, "row", e.Row,
				"hint", "unless a test has written it, replay it and give the tests their own database")
		}
	}
	return nil
}

// isSettled requires two clean passes between which no task has completed and no batch has ended. A task
// or a batch that ends during the queries of one pass can have added rows that they missed.
func (a *awaiter) isSettled(ctx context.Context, remaining map[rowKey]string) (settled bool, err error) {
	var open [2]int
	before := a.completed()
	for pass := range open {
		if err = a.findUnfinished(ctx, remaining); err == nil {
			open[pass], err = a.findBatches(ctx, awaitsWorker, remaining)
		}
		if err != nil || len(remaining) > 0 {
			return false, err
		}
	}
	return open[0] == open[1] && a.completed() == before, nil
}

// awaitsWorker reports that a worker is about to end a batch.
func awaitsWorker(b store.Batch) bool {
	return !b.Stuck() && (b.WaitsFor == "" || b.State == outrider.BatchCanceled)
}

// findBatches describes the batches that have not ended and match. It returns the number of all that have not ended.
func (a *awaiter) findBatches(ctx context.Context, match func(store.Batch) bool, found map[rowKey]string) (open int, _ error) {
	for _, table := range a.tables {
		operator, ok := table.Config().Store.(store.BatchOperator)
		if !ok {
			continue
		}
		batches, _, err := operator.UnendedBatches(ctx)
		if err != nil {
			return 0, err
		}
		open += len(batches)
		for _, b := range batches {
			if key := (rowKey{kind: "batch", row: b.Name}); match(b) && !a.earlier[key] {
				found[key] = describeBatch(b)
			}
		}
	}
	return open, nil
}

func describeBatch(b store.Batch) string {
	if !b.Stuck() {
		return fmt.Sprintf("batch %q waits for a worker to end it", b.Name)
	}
	return fmt.Sprintf("batch %q is stuck: %s", b.Name, strings.Join(strings.Fields(cmp.Or(b.Problem, "it waits for "+string(b.WaitsFor)+" members")), " "))
}

func (a *awaiter) completed() (n uint64) {
	for _, s := range a.daemon.Current().Ready().Sources {
		for _, d := range s.Destinations {
			n += d.Delivered
		}
	}
	return n
}

// findUnfinished includes snoozed tasks, which are scheduled. Its first query omits the scheduled
// rows, because they could fill the page.
func (a *awaiter) findUnfinished(ctx context.Context, found map[rowKey]string) error {
	const active = "state:pending,waiting,publishing"
	if err := a.find(ctx, active, found); err != nil || len(found) > 0 {
		return err
	}
	return a.find(ctx, active+",scheduled", found)
}

// find describes the rows that match, among the newest of each table, except scheduled ones that have
// never run. It makes the waiting and snoozed ones due. A scheduled failure task is described but not
// made due, because it waits for the end of a handler that has timed out.
func (a *awaiter) find(ctx context.Context, where string, found map[rowKey]string) error {
	for _, table := range a.tables {
		page, err := table.Events(ctx, ops.EventsRequest{Where: where + a.scopes[table], Descending: true, Limit: maxRows})
		if err != nil {
			return err
		}
		for _, e := range page.Events {
			key := rowKey{kindOf(table), e.Row, e.EventID}
			scheduled := e.State == "SCHEDULED"
			unstarted := scheduled && (e.Task == nil || e.Task.StartedAt.IsZero())
			if a.earlier[key] || unstarted && (e.Task == nil || e.Task.FailureOf == "") {
				continue
			}
			found[key] = describeRow(key.kind, e)
			if scheduled && !unstarted || e.State == "WAITING" {
				if _, err := table.Config().Store.Retry(ctx, store.Target{Destination: e.Destination, ID: e.Row, KeepAttempts: true}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func describeRow(kind string, e ops.Event) string {
	state := e.State
	if e.Task != nil {
		state = e.Task.State
	}
	text := fmt.Sprintf("%s %s (row %s) is %s", kind, e.Type, e.Row, strings.ToLower(state))
	if detail := cmp.Or(cause.Display(e.Message), e.Reason); detail != "" {
		text += ": " + detail
	}
	return strings.Join(strings.Fields(text), " ")
}

// continueRowIDs undoes a test's TRUNCATE with RESTART IDENTITY, after which no relay would start.
// It ignores errors, because the relay reports a database that it cannot use.
func continueRowIDs(ctx context.Context, source config.Source) {
	if source.Postgres == nil || source.Table != nil {
		return
	}
	if db, _, err := drivers.OpenDB(source); err == nil {
		defer db.Close()
		_, _ = db.ExecContext(ctx, `select setval('outbox_events_id_seq', seen_id) from outbox_source, outbox_events_id_seq where seen_id > last_value`)
	}
}
