package worker

import (
	"context"
	"net/http"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// handlerEndPoll is how often a worker asks whether a handler that has timed out is still running.
const handlerEndPoll = 250 * time.Millisecond

// ended implements task.Config.Ended.
func (w *worker) ended(t *store.Task, o store.Outcome, took time.Duration) {
	if embedded := w.ReportedTarget != ""; embedded && w.Cancel != nil && w.claims.AwaitsHandler(t) {
		go w.awaitHandler(t)
	}
	w.pool.ended(t, o, took)
}

// awaitHandler makes a failure task due when the handler that has timed out has ended. The request to cancel
// shows that, but only in embedded mode: behind a load balancer, a 404 can come from another process. If the
// worker stops first, the failure task waits for the rest of its timeout.
func (w *worker) awaitHandler(t *store.Task) {
	ctx, cancel := context.WithTimeout(w.pool.canceled, w.timeoutOf(t))
	defer cancel()
	for taskfail.ResponseOf(w.Cancel(ctx, t.Record)).Status != http.StatusNotFound || w.claims.HandlerEnded(ctx, t) != nil {
		if !ctxtime.Sleep(ctx, handlerEndPoll) {
			return
		}
	}
	w.scheduler.Wake()
}
