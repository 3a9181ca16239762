package rowstore

import (
	"context"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/rowstore/internal/batches"
	"github.com/outrider-dev/outrider/rowstore/internal/schedules"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tasks"
	"github.com/outrider-dev/outrider/store"
)

// ClassDeferred is the class of an outcome that postpones a task because its handler is busy or
// unavailable. It is recorded like a failure, but its delay can be shorter than the retry delay.
const ClassDeferred = state.ClassDeferred

// Tasks serves the table's rows as tasks. They are claimed in short transactions, and no lock or
// connection is held while they run. The mapping needs status.publishing, status.failed, claimed_at
// and attempts.
//
// claimed_at is written when a task is claimed, and again when it fails: without next_attempt, the
// retry delay counts from that time. With claimed_by, which then identifies the owner, Renew writes
// it too. Without claimed_by, a worker has StuckAfter to finish a task, and its outcome is not
// written if the version, or else claimed_at, has changed since the claim.
type Tasks struct {
	*openTable
	queue     *tasks.Queue
	schedules *schedules.Runner
	batches   *batches.Runner
}

// openTable promotes the fields and methods of Table to Tasks, with the defaults filled in.
type openTable struct{ Table }

var _ store.Tasks = (*Tasks)(nil)

// Tasks returns the table's tasks for a destination. rest is the minimum delay before a failed task
// is retried.
func (s *Store) Tasks(ctx context.Context, destination string, rest time.Duration) (*Tasks, error) {
	queue, err := tasks.New(ctx, s.outbox, s.survey, s.security, s.reuse, s.watcher, destination, rest)
	if err != nil {
		return nil, err
	}
	return &Tasks{s.table, queue, schedules.New(s.outbox), batches.New(s.outbox)}, nil
}

// CheckTasks returns the error with which Tasks would fail, or with which every claim would. It writes nothing.
func (s *Store) CheckTasks(ctx context.Context) error { return tasks.Check(ctx, s.outbox) }

// Features implements store.Tasks. Delays require Table.NextAttempt or Table.Workers, and shared holds require
// that the role can write the table of rates.
func (q *Tasks) Features() store.TaskFeatures {
	f := q.queue.Features()
	f.Delays = q.NextAttempt != "" || q.Workers
	return f
}

// Take implements store.Tasks.
func (q *Tasks) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	return q.queue.Take(ctx, p)
}

// Forecast implements store.Tasks.
func (q *Tasks) Forecast(ctx context.Context, types []store.TypeParams, within time.Duration) map[string]bool {
	return q.queue.Forecast(ctx, types, within)
}

// Watch implements store.Watcher. It polls for new tasks, at an interval between BusyPoll and twice IdlePoll
// that follows the arrival rate. A task.Worker calls it when it runs.
func (q *Tasks) Watch(ctx context.Context, notify func()) error {
	return q.queue.Watch(dbserver.Trust(ctx, dbserver.TrustWhileWatching), notify)
}

// AdjustCost implements store.Tasks.
func (q *Tasks) AdjustCost(ctx context.Context, name string, by time.Duration) error {
	return q.queue.AdjustCost(ctx, name, by)
}

// StopRequests implements store.Tasks.
func (q *Tasks) StopRequests(ctx context.Context, claimed []*store.Task) ([]*store.Task, error) {
	return q.queue.StopRequests(ctx, claimed)
}

// CountAttempt implements store.Tasks.
func (q *Tasks) CountAttempt(ctx context.Context, task *store.Task) error {
	return q.queue.CountAttempt(ctx, task)
}

// Renew implements store.Tasks.
func (q *Tasks) Renew(ctx context.Context, task *store.Task) (time.Time, error) {
	return q.queue.Renew(ctx, task)
}

// Complete implements store.Tasks.
func (q *Tasks) Complete(ctx context.Context, to outrider.Execer, task *store.Task, result string) error {
	return q.queue.Complete(ctx, to, task, result)
}

// End implements store.Tasks.
func (q *Tasks) End(ctx context.Context, task *store.Task, o store.Outcome) error {
	return q.queue.End(ctx, task, o)
}

// ReportTroubles implements store.Tasks.
func (q *Tasks) ReportTroubles(ctx context.Context, troubles map[*store.Task]store.TaskTrouble, lifetime time.Duration) error {
	return q.queue.ReportTroubles(ctx, troubles, lifetime)
}

// CheckFailureHandlers implements store.Tasks.
func (q *Tasks) CheckFailureHandlers(ctx context.Context) error {
	return q.batches.CheckFailureHandlers(ctx)
}

// AwaitsHandler reports whether End has delayed the failure task of a task only for handlers that this process has started.
func (q *Tasks) AwaitsHandler(task *store.Task) bool { return q.queue.AwaitsHandler(task) }

// HandlerEnded makes such a failure task due. Call it when those handlers are known to have ended.
func (q *Tasks) HandlerEnded(ctx context.Context, task *store.Task) error {
	return q.queue.HandlerEnded(ctx, task)
}

// EndBatches implements store.Tasks.
func (q *Tasks) EndBatches(ctx context.Context, names []string) (int, error) {
	return q.batches.End(ctx, names)
}

// Clean implements store.Tasks. It needs published_at, which holds the time of completion.
func (q *Tasks) Clean(ctx context.Context, keep time.Duration) (int, error) {
	return q.queue.Clean(ctx, keep)
}

// Types returns up to limit types that have pending or running tasks. With an index on the
// status and type, as in OutboxTasks, it reads one entry per type.
func (q *Tasks) Types(ctx context.Context, limit int) ([]string, error) {
	return q.queue.Types(ctx, limit)
}

// Warnings reports conditions that need an operator, such as rows whose status the mapping does
// not know. Workers of package task log them.
func (q *Tasks) Warnings(ctx context.Context) ([]string, error) { return q.queue.Warnings(ctx) }

// FollowPause calls apply every second with whether an operator has paused the destination that was
// passed to Store.Tasks, until stop is called or ctx ends. It returns after the first successful
// read, or at once if the ops tables are absent or the role cannot read them. Meanwhile it publishes
// the report in those tables. A task.Worker calls it when it runs.
func (q *Tasks) FollowPause(ctx context.Context, log *slog.Logger, report store.WorkerReport, apply func(paused bool)) (stop func()) {
	return q.queue.FollowPause(ctx, log, report, apply)
}
