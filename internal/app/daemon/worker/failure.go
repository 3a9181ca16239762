package worker

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// handlerEndPoll is how often a worker asks whether a handler that has timed out is still running.
const handlerEndPoll = 250 * time.Millisecond

// ended implements task.Config.Ended.
func (w *worker) ended(t *store.Task, o store.Outcome, took time.Duration) {
	if w.isEmbedded() && w.Cancel != nil && w.claims.AwaitsHandler(t) {
		w.pool.awaiting.Go(func() { w.awaitHandler(t) })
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

// warnOfUnusedFailureHandlers logs the endpoint's failure handlers that never run. It leaves a URL that depends on the type to doctor.
func (e Endpoint) warnOfUnusedFailureHandlers(ctx context.Context, log *slog.Logger) {
	if _, oneURL := e.URL.Constant(); !oneURL {
		return
	}
	handled, _ := e.HandledTypes(ctx, &outrider.Record{}) // empty after an error
	for _, name := range handled {
		if e.IgnoresFailureHandler(name, handled) {
			log.Warn("the endpoint has a failure handler that never runs, because its type lacks on_failed", "type", name,
				"hint", fmt.Sprintf("list the type among the worker's types as {name: %q, on_failed: true}", name))
		}
	}
}
