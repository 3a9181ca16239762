package model

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// stopSample is the share of the calls of StopRequests that reach the database although the model expects no request.
// A worker calls it every second while a handler runs.
const stopSample = 64

func (in *instance) StopRequests(_ context.Context, tasks []*store.Task) (requested []*store.Task, err error) {
	m, asks := in.walk.taskModel, false
	in.walk.outside.look(func() {
		in.stopChecks++
		asks = in.stopChecks%stopSample == 0 || len(m.askedToStop(tasks)) > 0
	})
	if !asks {
		return nil, nil
	}
	err = in.call(func() (err error) {
		requested, err = in.queue.StopRequests(m.db.ctx, tasks)
		want := m.askedToStop(tasks)
		if m.must(err); !slices.Equal(requested, want) {
			m.violate("T3: the store reports %d requests to stop, want %d", len(requested), len(want))
		}
		for _, t := range want {
			m.logf("see the request to stop %s", shortID(t.ID))
			m.claimedRow(t).claim.stopSeen = true
		}
		return err
	})
	return requested, err
}

func (m *taskModel) askedToStop(tasks []*store.Task) []*store.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *store.Task) bool {
		r := m.claimedRow(t)
		return r == nil || !r.claim.mustStop()
	})
}

// noteStopRequests records when the requests of the last change have committed.
func (m *taskModel) noteStopRequests() {
	for _, r := range m.rows {
		if c := r.claim; c != nil && !c.mustStop() {
			c.stopAskedAt = nil
		} else if c != nil && c.stopAskedAt == nil {
			c.stopAskedAt = new(m.elapsed)
		}
	}
}

// checkNotStopped checks the start of a claimed task.
func (m *taskModel) checkNotStopped(r *taskRow) {
	if asked := r.claim.stopAskedAt; asked != nil && m.elapsed-*asked > stopNotice+time.Millisecond {
		m.violate("T3: %v started %v after a request to stop it", r, m.elapsed-*asked)
	}
}

// stopWaiting asks a task to stop that is claimed, but has not started.
func (w *taskWalk) stopWaiting() {
	rows := w.rowsWhere(func(r *taskRow) bool {
		return r.claim != nil && r.claim.owner != nil && !r.claim.owner.dead.Load() && !r.claim.started
	})
	if len(rows) > 0 {
		row := oneOf(w.rand, rows...)
		w.outside.do(func() { w.skipTask(row) })
	}
}
