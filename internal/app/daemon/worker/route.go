package worker

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// routeRefusal is the last response that a framework has given to both a task and the probe.
//
// The application can be repaired between a task's request and the probe that follows it. The probe then
// succeeds, although no handler has rejected the task. A known refusal therefore also explains the
// responses to all requests that began before a probe showed its end.
type routeRefusal struct {
	mu       sync.Mutex
	response taskfail.Response
	endedAt  time.Time // zero until a probe has got another response
}

// explains takes the response to a request that began at some time, and that to the following probe.
func (r *routeRefusal) explains(began time.Time, toTask, toProbe taskfail.Response) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case toTask == toProbe:
		r.response, r.endedAt = toTask, time.Time{}
		return true
	case r.endedAt.IsZero():
		r.endedAt = time.Now()
	}
	return toTask == r.response && began.Before(r.endedAt)
}

// checkRoute gives a 405, or a 400 with an HTML page, the result of a 404 if the probe gets the same response.
// The framework then refuses the route or host, whatever the task.
func (w *worker) checkRoute(ctx context.Context, t *store.Task, began time.Time, r sink.Result) sink.Result {
	response := taskfail.ResponseOf(r.Err)
	if response.Status != http.StatusMethodNotAllowed && !response.MayRefuseHost() {
		return r
	}
	if _, err := w.probe(ctx, t); !w.route.explains(began, response, taskfail.ResponseOf(err)) {
		return r
	}
	r.Status, r.Class = sink.Retry, sink.ClassNoTarget
	r.Err = fmt.Errorf(cause.HTTPStatus+"%d"+cause.AlsoToProbe+": %s", response.Status, strings.TrimPrefix(r.Err.Error(), cause.HTTPStatus))
	return r
}

// hasWrongURL reports whether a response is 404 or a redirect, and no probe shows that the endpoint works.
func (w *worker) hasWrongURL(ctx context.Context, t *store.Task, r sink.Result) bool {
	if r.Status != sink.Retry || r.Class != sink.ClassNoTarget || r.MayHaveArrived {
		return false
	}
	handled, _ := w.probe(ctx, t) // empty after an error
	return !slices.Contains(handled, t.Type)
}
