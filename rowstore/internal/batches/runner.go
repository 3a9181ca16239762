// Package batches ends the batches of outbox_tasks. runner.go completes those whose members have all
// completed, cancel.go discards the members of canceled ones, and prune.go deletes old rows.
// See state.Batches for how a batch is stored.
package batches

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// maxNames is the number of batches in one transaction.
	maxNames = 500
	// sweepPage is the number of batches that one sweep examines.
	sweepPage = 1000
	// deniedDelay is how long a worker whose role cannot read the batches omits its sweeps.
	deniedDelay = time.Minute
)

// Runner ends batches for one worker.
//
// A worker names a batch after it has committed the outcome of a member. Of members that finish together, the one that commits last
// is therefore followed by a query that sees them all. The sweep finds the batches that no worker names, because it has crashed
// after the commit, or because they are empty or canceled.
type Runner struct {
	o *state.Outbox

	mu      sync.Mutex        // held during a sweep, which therefore delays no named batch
	after   map[string]string // by status, the name after which the next sweep continues
	sweepAt time.Time
	pruner  pruner
}

// New returns the Runner of one worker.
func New(o *state.Outbox) *Runner { return &Runner{o: o, after: map[string]string{}} }

// CheckFailureHandlers implements store.Tasks. They need the same privileges as batches.
func (r *Runner) CheckFailureHandlers(ctx context.Context) error {
	return r.o.Batches.CheckFailureHandlers(ctx)
}

// End implements store.Tasks.EndBatches.
func (r *Runner) End(ctx context.Context, names []string) (ended int, err error) {
	if !r.o.NativeTasks {
		return 0, nil
	}
	if len(names) > 0 {
		ended, err = r.complete(ctx, names)
	} else {
		ended, err = r.sweep(ctx)
	}
	if err != nil {
		err = fmt.Errorf("rowstore: end batches: %w", state.ExplainBatchDenial(r.o.DB.Explain(err)))
	}
	return ended, err
}

// sweep needs one query if all batches have ended.
func (r *Runner) sweep(ctx context.Context) (ended int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().Before(r.sweepAt) {
		return 0, nil
	}
	unended, err := selectNames(r.o.Background.With(ctx), `ended_at is null limit 1`)
	if sqldb.IsDenied(err) { // the application need not use batches; if it does, the claim of a member reports the error
		r.sweepAt = time.Now().Add(deniedDelay)
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	if err = r.pruner.runIfDue(ctx, r.o); len(unended) == 0 {
		return 0, err
	}
	open, openErr := r.nextPage(ctx, state.BatchOpen)
	ended, completeErr := r.complete(ctx, open)
	canceled, cancelErr := r.nextPage(ctx, state.BatchCanceled)
	if cancelErr == nil {
		cancelErr = r.cancel(ctx, canceled)
	}
	return ended, errors.Join(err, openErr, completeErr, cancelErr)
}

// nextPage returns the next batches that have a status and have not ended. It begins again after the last.
func (r *Runner) nextPage(ctx context.Context, status string) ([]string, error) {
	names, err := selectNames(r.o.Background.With(ctx), `ended_at is null and status = '`+status+`' and name > ? order by name limit `+strconv.Itoa(sweepPage), r.after[status])
	if r.after[status] = ""; len(names) == sweepPage {
		r.after[status] = names[sweepPage-1]
	}
	return names, err
}

// complete ends those of some batches that are open and wait for nothing. It takes no lock for the others.
func (r *Runner) complete(ctx context.Context, names []string) (ended int, _ error) {
	for chunk := range slices.Chunk(names, maxNames) {
		ready, err := r.selectAmong(r.o.Background.With(ctx), chunk, r.ready())
		if err != nil {
			return ended, err
		}
		n, err := r.end(ctx, ready, r.ready())
		if ended += n; err != nil {
			return ended, err
		}
	}
	return ended, nil
}

// ready excludes a batch whose parent is canceled, because replacements may have taken the rows of its unfinished members.
func (r *Runner) ready() string {
	return `status = 'OPEN' and ` + r.o.Batches.WaitsFor() + ` is null
		and (select 1 from {batches} p where p.name = b.parent and p.status = 'CANCELED') is null`
}

// end locks batches, and ends those that then satisfy a condition. It skips a locked one, to which the application may be adding
// members. If the database rejects the task that follows a batch, the batch gets a problem, and does not delay the others.
func (r *Runner) end(ctx context.Context, names []string, condition string) (ended int, err error) {
	if len(names) == 0 {
		return 0, nil
	}
	err = r.o.Background.Write(ctx, func(t *state.Tx) error {
		locked, err := r.selectAmong(t, names, `1 = 1`+t.SkipLocked())
		if err == nil { // a statement of its own, which sees the members that were committed before the lock
			locked, err = r.selectAmong(t, locked, condition)
		}
		if ended = len(locked); err != nil {
			return err
		}
		return r.o.Batches.End(t, locked)
	})
	switch {
	case err == nil:
		return ended, nil
	case sqldb.IsDenied(err) || !r.o.DB.IsRowRejection(err):
		return 0, err
	case len(names) == 1:
		return 0, r.recordProblem(ctx, names[0], err)
	}
	first, firstErr := r.end(ctx, names[:len(names)/2], condition)
	second, secondErr := r.end(ctx, names[len(names)/2:], condition)
	return first + second, errors.Join(firstErr, secondErr)
}

// recordProblem stores a fixed text, because the database's error can quote the payload.
func (r *Runner) recordProblem(ctx context.Context, name string, rejection error) error {
	return r.o.Background.Write(ctx, func(t *state.Tx) error {
		n, err := t.Exec(`update {batches} set problem = ? where name = ? and problem is null`,
			"the database rejects the task that follows the batch; the worker's log has the error", name)
		if n > 0 {
			r.o.Log.Error("the database rejects the task that follows a batch; retrying", "batch", name, "error", errtext.Logged(rejection.Error()))
		}
		return err
	})
}

// selectAmong is selectNames for those of some batches that have not ended.
func (r *Runner) selectAmong(q sqldb.Querier, names []string, where string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	in, args := r.o.Batches.Named(names)
	// COALESCE keeps the database from reading the index of all open batches.
	return selectNames(q, in+` and coalesce(ended_at, 0) = 0 and `+where, args...)
}

// selectNames returns the names of the batches b that satisfy a condition.
func selectNames(q sqldb.Querier, where string, args ...any) (names []string, err error) {
	err = q.Rows(func(r *sql.Rows) error {
		var name string
		err := r.Scan(&name)
		names = append(names, name)
		return err
	}, `select name from {batches} b where `+where, args...)
	return names, err
}
