package worker

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// A proxy answers 502 both if the application is down, and if a task crashes it. To distinguish them, the
// worker probes the application before it repeats such a task. Another 502 is then an apparent crash.
const (
	// suspectAfter is the number of apparent crashes from which a task is reported, and runs alone.
	suspectAfter = 2
	maxProbes    = 10
	// Several suspects each wait for up to maxSpread retry delays, at random, so that different instances
	// stop running them at the same time.
	maxSpread = 10
	// maxGatewayTasks limits the tasks whose 502 responses a worker remembers.
	maxGatewayTasks = 1000
)

var errCrashBehindProxy = errors.New(cause.ConnectionLost + ": the proxy answered 502, although the application had just answered the probe; " +
	"if the handler has passed on an API's 502, make it answer 503 instead")

// gatewayHistory describes the consecutive 502 responses for one task.
type gatewayHistory struct {
	first, expires time.Time
	crashes        int
}

// gatewayErrors has the histories by task ID. It is safe for concurrent use.
type gatewayErrors struct {
	concurrency int // of the worker

	mu    sync.Mutex
	tasks map[string]gatewayHistory
}

func (g *gatewayErrors) history(id string) (_ gatewayHistory, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	h, ok := g.tasks[id]
	return h, ok
}

func (g *gatewayErrors) put(id string, h gatewayHistory) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(g.tasks, func(other string, old gatewayHistory) bool { return other == id || old.expires.Before(now) })
	if len(g.tasks) < maxGatewayTasks {
		g.tasks[id] = h
	}
}

func (g *gatewayErrors) forget(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.tasks, id)
}

// suspects reports whether a task may crash the application. If that seems to be true of many more tasks
// than run at once, they probably have another cause in common.
func (g *gatewayErrors) suspects(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.tasks[id].crashes < suspectAfter {
		return false
	}
	var n int
	for _, h := range g.tasks {
		if h.crashes >= suspectAfter {
			n++
		}
	}
	return n <= 2*g.concurrency+10 // a crash also ends the tasks of other instances
}

// sendDetectingCrashes is send, except that it returns a lost connection for the 502 of a task that keeps
// crashing the application.
func (w *worker) sendDetectingCrashes(ctx context.Context, t *store.Task) sink.Result {
	gateway := w.claims.gateway
	h, known := gateway.history(t.ID)
	wasUp := known && w.answersProbes(ctx, t, min(h.crashes+1, maxProbes))
	r := w.send(ctx, t)
	if !errors.As(r.Err, new(taskfail.BadGatewayError)) {
		if known && r.Status != sink.NotSent {
			gateway.forget(t.ID)
			w.reportGateway(ctx, t, h)
		}
		return r
	}
	if !known {
		h.first = time.Now()
	}
	if wasUp {
		h.crashes++
	}
	longestDelay := max(maxSpread*w.RetryDelay, w.DefaultDelayAfter(t.Type, t.Attempts))
	h.expires = time.Now().Add(longestDelay + w.timeoutOf(t) + time.Minute)
	gateway.put(t.ID, h)
	w.reportGateway(ctx, t, h)
	if !wasUp || !t.BadGateway || h.crashes < refusal.Allowance(r.Class) { // the first 502 had no probe
		return r
	}
	if w.isOnlySuspect(ctx, t) {
		return sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable, Err: errCrashBehindProxy}
	}
	r.RetryAfter = max(r.RetryAfter, time.Duration(1+rand.IntN(maxSpread))*w.RetryDelay)
	return r
}

// answersProbes reports whether n probes in a row succeed. n grows with each repetition, so that a load
// balancer's rotation cannot always send the probes to running instances, and the task to a stopped one.
func (w *worker) answersProbes(ctx context.Context, t *store.Task, n int) bool {
	ctx, cancel := context.WithTimeout(ctx, timeoutMargin/2) // the task keeps its whole timeout
	defer cancel()
	for range n {
		if _, err := w.probe(ctx, t); err != nil {
			return false
		}
	}
	return true
}

// reportGateway reports a suspect, or withdraws that report.
func (w *worker) reportGateway(ctx context.Context, t *store.Task, h gatewayHistory) {
	if h.crashes < suspectAfter {
		return
	}
	var trouble store.TaskTrouble
	if w.claims.gateway.suspects(t.ID) {
		trouble = store.TaskTrouble{Kind: store.TroubleBadGateway, Age: time.Since(h.first)}
	}
	if err := w.claims.ReportTroubles(ctx, map[*store.Task]store.TaskTrouble{t: trouble}, time.Until(h.expires)); err != nil {
		w.log.Warn("cannot record whether a task may crash the application", "id", t.ID, "row", t.Row, "error", err)
	}
}

// isOnlySuspect reports whether no worker suspects another task. That one could run at the same time in
// another instance, and cause the crashes.
func (w *worker) isOnlySuspect(ctx context.Context, t *store.Task) bool {
	troubles, err := w.pool.table.TaskTroubles(ctx)
	troubles = slices.DeleteFunc(troubles, func(x store.TaskTrouble) bool { return x.Kind != store.TroubleBadGateway })
	return err == nil && len(troubles) == 1 && troubles[0].Row == t.Row
}
