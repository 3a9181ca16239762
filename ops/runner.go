package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const (
	// maintenanceInterval is how often a Runner stores its policy and trims old operations.
	maintenanceInterval = 10 * time.Minute
	// maxRunErrors is the number of errors without progress that pauses an operation.
	maxRunErrors = 5
)

// RunnerConfig configures a Runner.
type RunnerConfig struct {
	// Owner names this process. It need not be unique. Default: host:pid.
	Owner string
	// LeaseTTL is how long a crashed owner blocks an operation. 0: 10 s. Minimum: 1 s.
	LeaseTTL time.Duration
	// Poll is the interval at which an idle Runner issues its one query. 0: 2 s.
	Poll time.Duration
	// Progress, if set, receives an operation's state as it advances. Run can call
	// it concurrently for different operations.
	Progress func(Operation)
}

// Runner performs the operations of one table. It makes events due; a relay or task
// worker delivers them. Any number of processes can run one, and each operation has
// one owner at a time.
type Runner struct {
	ops   *Operations
	cfg   RunnerConfig
	actor Actor
	log   *slog.Logger
}

// NewRunner returns a Runner. It does not query the database.
func NewRunner(s *Service, c RunnerConfig) (*Runner, error) {
	host, _ := os.Hostname()
	c.Owner = cmp.Or(c.Owner, fmt.Sprintf("%s:%d", host, os.Getpid()))
	c.LeaseTTL, c.Poll = cmp.Or(c.LeaseTTL, 10*time.Second), cmp.Or(c.Poll, 2*time.Second)
	switch {
	case s == nil:
		return nil, errors.New("ops: the service is nil")
	case c.LeaseTTL < time.Second:
		return nil, fmt.Errorf("ops: RunnerConfig.LeaseTTL is %v; the minimum is 1s", c.LeaseTTL)
	case c.Poll < 0:
		return nil, fmt.Errorf("ops: RunnerConfig.Poll is %v; it must not be negative", c.Poll)
	}
	if c.Progress == nil {
		c.Progress = func(Operation) {}
	}
	return &Runner{ops: s.Operations, cfg: c, actor: Actor{Name: "runner", Origin: c.Owner}, log: s.cfg.Logger.With("table", s.cfg.Table)}, nil
}

// Run performs operations until ctx ends. It also stores ServiceConfig.Policy and
// trims old previews and items. It logs errors, and waits if the ops tables are missing.
func (r *Runner) Run(ctx context.Context) {
	var (
		workers      sync.WaitGroup
		active       sync.Map // the values of opsdb.Unattended that have a goroutine
		maintainedAt time.Time
		failing      bool
	)
	defer workers.Wait()
	silence := idle.From(ctx)
	for ctx.Err() == nil {
		maintain := failing || time.Since(maintainedAt) > maintenanceInterval
		found, err := r.poll(ctx, maintain)
		if err != nil && !failing && ctx.Err() == nil && !errors.Is(err, ErrNoOpsTables) {
			r.log.Warn("cannot check for bulk operations", "error", err)
		}
		delay := r.cfg.Poll
		if failing = err != nil; failing {
			delay *= 5
		} else if maintain {
			if maintainedAt.IsZero() {
				workers.Go(func() { r.sweepCopies(ctx) })
			}
			maintainedAt = time.Now()
			workers.Go(func() { r.ops.trimOperations(ctx) })
		}
		for _, op := range found {
			if op.Runnable {
				silence.End()
			}
			if _, running := active.LoadOrStore(op, true); !running {
				workers.Go(func() {
					defer active.Delete(op)
					if op.Runnable {
						_ = r.runWithRetries(ctx, op.ID) // it has logged the error; the next poll retries
					} else {
						r.collectOutcomes(ctx, op.ID)
					}
				})
			}
		}
		silence.Sleep(ctx, delay, max(delay, idle.MaxInterval))
	}
}

// poll returns the operations that need a runner.
func (r *Runner) poll(ctx context.Context, maintain bool) ([]opsdb.Unattended, error) {
	if maintain {
		err := r.ops.audit.Ready(ctx)
		if p := r.ops.cfg.Policy; err == nil && p != nil {
			err = r.ops.storePolicy(ctx, r.actor, *p)
		}
		if err != nil {
			return nil, err
		}
	}
	return r.ops.db.Operations.Unowned(ctx, r.ops.cfg.Table)
}

// RunOperation performs one operation, or waits while another process does, and
// returns when it is no longer runnable. If ctx ends first, it returns the last state
// that it read with the error, and any Runner can continue the operation.
func (r *Runner) RunOperation(ctx context.Context, id string) (last Operation, _ error) {
	for {
		op, err := r.ops.load(ctx, id)
		if err != nil {
			return last, cmp.Or(ctx.Err(), err)
		}
		last = op.visible(ctx)
		r.cfg.Progress(last)
		switch {
		case !last.State.Runnable():
			return last, nil
		case op.Owned():
			err = sleep(ctx, r.cfg.Poll/4)
		default:
			err = r.runWithRetries(ctx, op.ID)
		}
		if err != nil {
			return last, err
		}
	}
}

// runWithRetries returns nil when the operation has stopped or has another owner.
// After an error it starts over from the database, because a commit may have succeeded.
func (r *Runner) runWithRetries(ctx context.Context, id string) error {
	run := &operationRun{Runner: r, id: id}
	defer run.releaseLease(ctx)
	for failures := 1; ; failures++ {
		saved := run.saved
		err := dbserver.Of(r.ops.cfg.DB).Term().Run(ctx, run.run) // its queues can be ahead of another server
		if err == nil || errors.Is(err, opsdb.ErrFenced) || ctx.Err() != nil {
			return ctx.Err()
		}
		r.log.Warn("bulk operation interrupted", "operation", id, "error", err)
		if run.saved > saved {
			failures = 1
		}
		if failures == maxRunErrors || errors.Is(err, errors.ErrUnsupported) {
			if run.op != nil && run.pause(ctx, err.Error()) == nil {
				return nil
			}
			return err
		}
		if err := sleep(ctx, r.cfg.Poll/2*time.Duration(failures)); err != nil {
			return err
		}
	}
}

func (o *Operations) trimOperations(ctx context.Context) {
	if err := o.db.Retention.TrimOperations(ctx, o.cfg.Table); err != nil && ctx.Err() == nil {
		o.cfg.Logger.Warn("cannot trim old bulk operations", "table", o.cfg.Table, "error", err)
	}
}
