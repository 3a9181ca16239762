// Package tasks treats the rows of a table as a queue of slow tasks. Workers claim them in
// short transactions, and hold no lock or connection while a task runs. claimrun.go claims the tasks that
// fair.go selects in outbox_tasks, or find.go in an adopted table. renew.go extends claims, and
// settle.go ends them with the statements of outcome.go. Concurrent renewals and outcomes share
// transactions; see combiner.go.
//
// claimed_at is written when a task is claimed, and again when it fails: without next_attempt, the
// retry delay counts from there. If claimed_by is mapped, it identifies the owner, and renewals
// write claimed_at too. Otherwise a worker has StuckAfter to finish, and the version, or else
// claimed_at, shows whether another process has changed the row, which is then not overwritten.
package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/rowstore/internal/catalog"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/rowstore/internal/watch"
	"github.com/outrider-dev/outrider/store"
)

// Queue has the methods of store.Tasks for one table, apart from those for schedules.
type Queue struct {
	*claimer  // Take and Forecast
	*renewer  // Renew and CountAttempt
	*recorder // Complete and End
	*cleaner  // Clean

	o           *state.Outbox
	survey      *tablecheck.Survey
	destination string
}

// Check returns the error with which New would fail, or with which every claim would. It writes nothing.
func Check(ctx context.Context, o *state.Outbox) error {
	if err := checkTable(ctx, o); err != nil {
		return err
	}
	err := tablecheck.MayWrite(ctx, o)
	if err == nil {
		err = o.DB.Write(ctx, func(t *state.Tx) error { return o.Sources.CheckRegister(t, nil) })
	}
	if err != nil {
		return fmt.Errorf("rowstore: tasks: %w", err)
	}
	return nil
}

func checkTable(ctx context.Context, o *state.Outbox) error {
	if err := checkMapping(o.Spec); err != nil {
		return err
	}
	if err := o.CheckUse(ctx, o.DB.DB, mapping.Use{Workers: true}); err != nil {
		return fmt.Errorf("rowstore: table %s: %w", o.Name, err)
	}
	return nil
}

// New registers a destination and returns its queue. retryDelay is the shortest time between a
// failure of a task and its next attempt.
func New(ctx context.Context, o *state.Outbox, survey *tablecheck.Survey, security *tablecheck.RowSecurity, reuse *history.Reuse,
	watcher *watch.Watcher, destination string, retryDelay time.Duration) (*Queue, error) {
	if err := checkTable(ctx, o); err != nil {
		return nil, err
	}
	if len(o.OnDelivery)+len(o.OnFailure) > 0 {
		if err := tablecheck.MayWrite(ctx, o); err != nil {
			return nil, fmt.Errorf("rowstore: tasks: %w", err)
		}
	}
	err := o.DB.Write(ctx, func(t *state.Tx) error {
		_, err := o.Sources.Register(t, store.Destination{Name: destination})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("rowstore: tasks: %w", err)
	}
	schema, err := catalog.ResolveSchema(o.DB.With(ctx), o.Dialect, o.Name)
	if err != nil {
		return nil, fmt.Errorf("rowstore: tasks: %w", err)
	}
	sharesHolds, err := o.Holds.Writable(ctx, o.DB)
	if err != nil {
		return nil, fmt.Errorf("rowstore: tasks: %w", err)
	}
	owners, err := newOwnership(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("rowstore: tasks: %w", err)
	}
	isolated, contents := &isolation{o: o}, contentGuard{o.Mapping}
	finder, attempts := newFinder(o.Mapping, retryDelay), newAttemptLog(o)
	outcomes := &recorder{o: o, retryDelay: retryDelay, isolation: isolated, owners: owners, contents: contents, attempts: attempts, reuse: reuse,
		qualified: o.Rows.InSchema(schema), writesHolds: sharesHolds}
	outcomes.batches.run = outcomes.settle
	outcomes.singles.run, outcomes.singles.limit = outcomes.settle, 1
	claims := &claimer{o: o, finder: finder, fair: newFairFinder(o, finder), recovery: recovery{o, owners, attempts},
		recorder: outcomes, attempts: attempts, shared: &sharedLimits{o: o, isolation: isolated}, isolation: isolated, owners: owners,
		contents: contents, reuse: reuse, watcher: watcher.Of(finder.watchedTasks()), readsHolds: sharesHolds}
	return &Queue{claimer: claims, renewer: newRenewer(o, owners), recorder: outcomes, cleaner: &cleaner{o, security},
		o: o, survey: survey, destination: destination}, nil
}

// Features returns those that do not depend on the mapping's columns.
func (q *Queue) Features() store.TaskFeatures {
	return store.TaskFeatures{Native: q.o.NativeTasks, SharedHolds: q.readsHolds, RetryDelay: q.retryDelay}
}

// AdjustCost implements store.Tasks.
func (q *Queue) AdjustCost(ctx context.Context, name string, by time.Duration) error {
	if err := q.o.Costs.Adjust(ctx, q.o.DB, name, q.shared.costRates.get(name), by); err != nil {
		return fmt.Errorf("rowstore: adjust a cost: %w", err)
	}
	return nil
}

// Watch implements store.Watcher.
func (q *Queue) Watch(ctx context.Context, notify func()) error { return q.watcher.Watch(ctx, notify) }

// checkMapping refuses a mapping that lacks what tasks need.
func checkMapping(s *mapping.Spec) error {
	var missing []string
	for _, need := range []struct {
		key    string
		mapped bool
	}{
		{"status.publishing", s.MarksClaims()}, {"status.failed", s.HasFailedStatus()}, {"claimed_at", s.ClaimedAt != ""}, {"attempts", s.Attempts != ""},
	} {
		if !need.mapped {
			missing = append(missing, need.key)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("rowstore: table %s: tasks need %s", s.Name, strings.Join(missing, ", ")), "add these columns and status values to the table mapping")
}

// Warnings reports conditions that need an operator, such as rows with an unmapped status.
func (q *Queue) Warnings(ctx context.Context) ([]string, error) {
	return q.survey.TaskWarnings(connpool.As(ctx, connpool.Background), q.finder.dueColumn)
}

// FollowPause calls apply every second with whether an operator has paused the destination, until
// stop is called or ctx ends. It returns after the first successful read, or at once if the ops
// tables are absent or the role cannot read them. Meanwhile it publishes the report.
func (q *Queue) FollowPause(ctx context.Context, log *slog.Logger, report store.WorkerReport, apply func(paused bool)) (stop func()) {
	table := pauses.Table{DB: q.o.Background.Pool, Dialect: q.o.Kind(), Name: q.o.ConfiguredName}
	self := pauses.ReportOfWorker(q.destination, report)
	return table.Follow(ctx, self, log, func(names []string) { apply(slices.Contains(names, q.destination)) })
}

// Types returns up to limit types that have pending or running tasks. With an index on the status
// and type, it reads one entry per type.
func (q *Queue) Types(ctx context.Context, limit int) (types []string, err error) {
	o := q.o
	if constant, ok := constantType(o.Spec); ok {
		return []string{constant}, nil
	}
	column := o.Quote(o.Type)
	if mapping.IsExpression(o.Type) {
		column = o.Text(o.Type)
	}
	for _, status := range []string{o.Where.Pending, o.Where.Claimed} {
		for last, compare := "", ` >= ?`; len(types) < limit; compare = ` > ?` {
			err := o.DB.Row(ctx, []any{&last}, `select `+column+` from `+o.Quoted+` where `+status+` and `+column+compare+` order by `+column+` limit 1`, last)
			if errors.Is(err, sql.ErrNoRows) {
				break
			} else if err != nil {
				return nil, fmt.Errorf("rowstore: list task types: %w", o.DB.Explain(err))
			}
			if !slices.Contains(types, last) {
				types = append(types, last)
			}
		}
	}
	return types, nil
}
