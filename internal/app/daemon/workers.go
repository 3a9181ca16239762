package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// sourceWorkers take the place of the relay in a source whose table contains tasks.
type sourceWorkers struct {
	config worker.Config
	pool   atomic.Pointer[worker.Pool] // nil until the table is open
	// retired is that of the Daemon.
	retired *atomic.Bool
}

// openWorkers adds the workers' transports to sinks.
func (d *Daemon) openWorkers(ctx context.Context, o Options, sinks map[string]sink.Sink) error {
	for _, s := range d.sources {
		if !s.conf.IsTasks() {
			continue
		}
		s.workers.retired = &d.retired
		s.workers.config = worker.Config{Relay: o.Config.Relay, Process: o.process, Stop: o.StopWorkers, Interrupt: o.InterruptHandlers, Logger: s.log}
		for _, w := range o.Config.WorkersOf(s.conf.Name) {
			e := worker.Endpoint{Worker: w, FixedPolls: o.Config.FixedWorkerPolls(w), Transport: w.Parent}
			if w.HasEndpoint() {
				client, err := drivers.OpenTaskSink(w, s.conf.Table)
				if err == nil && o.Strict {
					err = drivers.CheckSink(ctx, client)
				}
				if err != nil {
					return outrider.WithHint(&SourceError{w.Source, fmt.Errorf("worker %s: %w", w.Name, err)}, outrider.Hint(err))
				}
				d.workerCleanups.add("worker "+w.Name, client.Close)
				e.Transport = client
				e.DeclaredSchedules = client.Schedules
			}
			if e.Transport != nil {
				sinks[w.Name] = e.Transport
			}
			s.workers.config.Endpoints = append(s.workers.config.Endpoints, e)
		}
	}
	return nil
}

// connectWorkers gives the workers their sinks, and reports their outcomes to the relay's hooks,
// so that the same charts and alerts cover events and tasks.
func (s *source) connectWorkers(c *config.Config, sinks map[string]sink.Sink, registry driverkit.Registry) error {
	labeled := slices.Clone(c.Metrics.EventTypes)
	for i, e := range s.workers.config.Endpoints {
		s.workers.config.Endpoints[i].Sink = sinks[e.Name]
		for _, t := range e.Types {
			labeled = append(labeled, t.Name)
		}
	}
	count, err := registry.Tasks(s.conf.Label())
	unlabeled := &store.Task{Record: &outrider.Record{Event: outrider.Event{Type: driverkit.OtherType}}}
	s.workers.config.Ended = func(queue string, t *store.Task, o store.Outcome, took time.Duration) {
		if o.State != store.Discarded && !o.Snoozed { // a snooze is neither an error nor a retry
			s.engine.Hooks.Event(queue, t.Record, eventOutcome(t, o))
		}
		if !slices.Contains(labeled, t.Type) && s.conf.Table.Type != "="+t.Type {
			t = unlabeled
		}
		count(t, o, took)
	}
	return err
}

func eventOutcome(t *store.Task, o store.Outcome) relay.EventOutcome {
	out := relay.EventOutcome{Outcome: relay.Retried, Class: sink.Class(o.Class)}
	switch {
	case o.State == store.Published:
		out.Outcome = relay.Published
	case o.State == store.Failed:
		out.Outcome = relay.Failed
	case o.Class == "": // deferred
		out.Class = sink.ClassThrottled
	}
	if !t.CreatedAt.IsZero() {
		out.Latency = time.Since(t.WaitingSince())
	}
	return out
}

// runWorkers runs tasks until ctx ends, or returns the reason why it cannot start.
func (s *source) runWorkers(ctx context.Context) error {
	table, ok := s.store.(worker.Table)
	if !ok {
		return s.failed(errors.New("the store does not support tasks"))
	}
	pool, err := worker.New(ctx, table, s.workers.config)
	if err == nil {
		s.workers.pool.Store(pool)
		s.metrics.WatchHealth(pool.Health)
		err = s.runPool(ctx, pool)
	}
	if err != nil && ctx.Err() == nil {
		return s.failed(err)
	}
	return nil
}
