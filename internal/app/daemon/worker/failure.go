package worker

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// releaseRetry is the time between attempts to make a failure task due.
const releaseRetry = time.Second

// ended implements task.Config.Ended.
func (w *worker) ended(t *store.Task, o store.Outcome, took time.Duration) {
	if w.Parent != nil && w.claims.AwaitsHandler(t) {
		w.pool.awaiting.Go(func() { w.awaitHandler(t) })
	}
	w.pool.ended(t, o, took)
}

// awaitHandler makes a failure task due when the handler that has timed out has ended. Only an embedded
// child can know that. If it stops first, the failure task waits for the rest of its timeout.
func (w *worker) awaitHandler(t *store.Task) {
	ctx, cancel := context.WithTimeout(w.pool.canceled, w.timeoutOf(t))
	defer cancel()
	if !w.Parent.AwaitHandler(ctx, t.Record) {
		return
	}
	for w.claims.HandlerEnded(ctx, t) != nil {
		if !ctxtime.Sleep(ctx, releaseRetry) {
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
	handled, _ := e.Transport.HandledTypes(ctx, &outrider.Record{}) // empty after an error
	for _, name := range handled {
		if e.IgnoresFailureHandler(name, handled) {
			log.Warn("the endpoint has a failure handler that never runs, because its type lacks on_failed", "type", name,
				"hint", fmt.Sprintf("list the type among the worker's types as {name: %q, on_failed: true}", name))
		}
	}
}
