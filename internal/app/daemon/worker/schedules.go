package worker

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	// askSchedulesEvery applies once the endpoint has answered, and retrySchedulesAfter until then.
	askSchedulesEvery   = 30 * time.Second
	retrySchedulesAfter = 3 * time.Second
	// maxSchedulesBackoff limits the interval for an endpoint that does not support the probe.
	maxSchedulesBackoff = 5 * time.Minute
)

// declarations are the schedules of one worker, from its configuration and its endpoint.
type declarations struct {
	endpoint Endpoint
	answer   atomic.Pointer[[]store.Schedule] // nil until the endpoint has answered
	// unavailable has the schedules of the last call, if it has failed.
	unavailable atomic.Pointer[[]store.Schedule]
	intercepted atomic.Bool // see InterceptedWorkers
}

// RunSchedules implements store.Tasks.
func (c *claims) RunSchedules(ctx context.Context, p store.ScheduleParams) (store.ScheduleResult, error) {
	declared, complete := c.schedules.current()
	p.Declared, p.Paused, p.Prune = declared, c.paused.Load(), p.Prune && complete
	result, err := c.Tasks.RunSchedules(ctx, p)
	if err == nil {
		declared = nil
	}
	c.schedules.unavailable.Store(&declared)
	return result, err
}

// UnavailableSchedules returns the names of the declared schedules that the workers cannot record or
// enqueue, for example without the migration. The database may have no trace of them.
func (p *Pool) UnavailableSchedules() (names []string) {
	for _, w := range p.workers {
		if schedules := w.claims.schedules.unavailable.Load(); schedules != nil {
			for _, s := range *schedules {
				if !(recurrence.Rule{Cron: s.Cron, Every: s.Every}).Off() {
					names = append(names, s.Name)
				}
			}
		}
	}
	return names
}

// InterceptedWorkers returns the workers whose last probe for schedules got a 2xx response without Outrider-Probe.
func (p *Pool) InterceptedWorkers() (names []string) {
	for _, w := range p.workers {
		if w.claims.schedules.intercepted.Load() {
			names = append(names, w.Name)
		}
	}
	return names
}

// current returns the schedules. One in the configuration overrides the endpoint's of the same name.
func (d *declarations) current() (all []store.Schedule, complete bool) {
	for _, s := range d.endpoint.Schedules {
		all = append(all, s.Declaration())
	}
	answer := d.answer.Load()
	if answer == nil {
		return all, !d.endpoint.EndpointSchedules
	}
	for _, s := range *answer {
		if !slices.ContainsFunc(all, func(other store.Schedule) bool { return other.Name == s.Name }) {
			all = append(all, s)
		}
	}
	return all, true
}

// followEndpoint asks the endpoint for its schedules until ctx ends. After an error, the last answer stays in force.
func (d *declarations) followEndpoint(ctx context.Context, log *slog.Logger) {
	if !d.endpoint.EndpointSchedules {
		return
	}
	var lastErr error
	for wait, running := retrySchedulesAfter, true; running; running = ctxtime.Sleep(ctx, wait) {
		schedules, err := d.endpoint.AskSchedules(ctx)
		d.intercepted.Store(d.endpoint.IsIntercepted(err))
		invalid, unsupported := errors.Is(err, httpsink.ErrInvalidSchedules), lacksProbe(err)
		switch {
		case err == nil:
			if d.answer.Swap(&schedules) == nil {
				d.endpoint.warnOfUnusedFailureHandlers(ctx, log)
			}
			wait = askSchedulesEvery
		case unsupported && !d.endpoint.ExpectsSchedules && !d.intercepted.Load():
			if d.answer.CompareAndSwap(nil, new([]store.Schedule)) { // schedules that have left the file can be pruned
				log.Info("the endpoint does not answer the probe, so it declares no schedules", "error", err)
			}
		case ctx.Err() == nil && (lastErr == nil || invalid != errors.Is(lastErr, httpsink.ErrInvalidSchedules)):
			log.Warn("cannot read the endpoint's schedules; retrying", "error", err)
		}
		if unsupported && lacksProbe(lastErr) {
			wait = min(2*wait, maxSchedulesBackoff)
		} else {
			wait = min(wait, askSchedulesEvery)
		}
		lastErr = err
	}
}

// lacksProbe reports whether a probe got a response that neither is an answer nor means that the application is down.
func lacksProbe(err error) bool {
	status := taskfail.ResponseOf(err).Status
	return status != 0 && status < http.StatusBadGateway
}

// IsIntercepted reports whether the error of AskSchedules means that middleware has answered in place of the endpoint.
// Frameworks answer OPTIONS for a route that has only POST, so by default a 2xx status alone does not show that.
func (e Endpoint) IsIntercepted(err error) bool {
	response := taskfail.ResponseOf(err)
	return response.CORS || response.Succeeded() && e.ExpectsSchedules
}

// AskSchedules returns the schedules that the endpoint declares for the worker's types. If the URL
// depends on the type, it asks at the URL of each.
func (e Endpoint) AskSchedules(ctx context.Context) (all []store.Schedule, _ error) {
	_, oneURL := e.URL.Constant()
	types := e.Types
	if oneURL {
		types = []config.TaskType{{}}
	}
	for _, t := range types {
		schedules, err := e.DeclaredSchedules(ctx, t.Name)
		if err != nil {
			return nil, err
		}
		for _, s := range schedules {
			if oneURL && e.Runs(s.Type) || s.Type == t.Name {
				all = append(all, store.Schedule{Name: s.Type, Type: s.Type, Cron: s.Cron, Zone: s.Zone, Every: s.Every})
			}
		}
	}
	return all, nil
}
