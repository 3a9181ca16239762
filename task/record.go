package task

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// end records an outcome, and reports whether it has succeeded. It keeps trying after the claim has expired,
// because a lock or an outage that prevents the write also keeps other workers from the task. It gives up
// then only if the worker is stopping.
func (s *scheduler) end(ctx context.Context, j *job, o store.Outcome) bool {
	if o.KeepSlot == 0 && (!j.Again || o.State != store.Pending) { // otherwise a handler of the task may still be running
		j.Blocked = func() { s.block(j) }
	}
	detached, deadline := context.WithoutCancel(ctx), time.Now().Add(max(time.Until(j.until), storeTimeout))
	for delay := 50 * time.Millisecond; ; delay = min(2*delay, 5*time.Second) {
		began := time.Now()
		parent, timeout := detached, min(storeTimeout, deadline.Sub(began))
		if timeout <= 0 {
			parent, timeout = ctx, storeTimeout
		}
		ending, cancel := context.WithTimeout(parent, timeout)
		err := s.cfg.Tasks.End(ending, j.Task, o)
		cancel()
		j.completed = errors.Is(err, store.ErrCompleted)
		if err == nil || j.completed {
			return true
		}
		log, late := s.cfg.Logger.With("id", j.ID, "row", j.Row), !time.Now().Before(deadline)
		switch {
		case errors.Is(err, store.ErrFenced):
			log.Warn("task outcome discarded because the worker no longer holds its claim, for example after a change to the row or a failover")
			return false
		case errors.Is(err, store.ErrRowRejected) && o.State == store.Published:
			log.Error("task succeeded, but the database rejected the update of its row", "error", errtext.Logged(err.Error()))
			return false
		case errors.Is(err, store.ErrRowRejected):
			log.Error("task isolated as FAILED because its outcome could not be written; correct the cause, and it is written automatically", "error", errtext.Logged(err.Error()))
			return false
		case late && ctx.Err() != nil:
			log.Error("cannot record the task outcome; the task will run again", "error", err)
			return false
		}
		s.queue.change(func() { j.recordErr = err })
		pause(parent, delay-time.Since(began))
	}
}
