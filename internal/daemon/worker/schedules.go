package worker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/internal/recurrence"
	"github.com/outrider-dev/outrider/internal/taskfail"
	"github.com/outrider-dev/outrider/store"
)

const (
	// askSchedulesEvery applies once the endpoint has answered, and retrySchedulesAfter until then.
	askSchedulesEvery   = 30 * time.Second
	retrySchedulesAfter = 3 * time.Second
)

// declarations are the schedules of one worker, from its configuration and its endpoint.
type declarations struct {
	endpoint Endpoint
	answer   atomic.Pointer[[]store.Schedule] // nil until the endpoint has answered
	// unavailable has the schedules of the last call, if it has failed.
	unavailable atomic.Pointer[[]store.Schedule]
	intercepted atomic.Bool // see InterceptedWorkers
}

// RunSchedules implements store.ScheduleRunner.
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
		d.intercepted.Store(taskfail.ResponseOf(err).Succeeded())
		invalid := errors.Is(err, httpsink.ErrInvalidSchedules)
		if err == nil {
			d.answer.Store(&schedules)
			wait = askSchedulesEvery
		} else if ctx.Err() == nil && (lastErr == nil || invalid != errors.Is(lastErr, httpsink.ErrInvalidSchedules)) {
			log.Warn("cannot read the endpoint's schedules; retrying", "error", err)
		}
		lastErr = err
	}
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
