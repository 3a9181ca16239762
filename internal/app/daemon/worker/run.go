package worker

import (
	"context"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
)

// InterruptWait returns how long handlers have to respond after Config.Interrupt. With the default
// timeouts, a stop still ends within the 30 seconds that Kubernetes allows.
func InterruptWait() time.Duration { return ctxtime.Limit(3 * time.Second) }

// Run runs tasks until ctx ends or Config.Stop is closed. The pool counts as running until ctx ends,
// so that the rest of the process remains ready. Call it once.
func (p *Pool) Run(ctx context.Context) {
	if p.cfg.Process != nil {
		defer p.cfg.Process.add(p)()
	}
	p.running.Store(true)
	defer p.running.Store(false)
	p.runWorkers(ctx)
	<-ctx.Done()
}

// runWorkers runs the workers, and then stops them in the order that docs/internals/tasks.md describes.
func (p *Pool) runWorkers(ctx context.Context) {
	defer p.awaiting.Wait()
	defer p.Cut()
	select {
	case <-p.cfg.Stop:
		return
	default:
	}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, w := range p.workers {
		w.logSettings()
		running.Go(func() { w.scheduler.Run(idle.Fix(ctx, w.FixedPolls...)) })
		running.Go(func() { w.claims.schedules.followEndpoint(ctx, w.log) })
	}
	select {
	case <-ctx.Done():
	case <-p.cfg.Stop:
	}
	stop()
	recorded := make(chan struct{})
	go func() {
		running.Wait()
		close(recorded)
	}()
	timeouts := p.awaitShutdown(recorded)
	endsWithin := func(limit time.Duration, cut <-chan struct{}) bool {
		select {
		case <-recorded:
			return true
		case <-cut:
		case <-time.After(limit):
		}
		return false
	}
	if endsWithin(timeouts.SoftTimeout, p.canceled.Done()) {
		return
	}
	if p.cfg.Interrupt != nil && p.inFlight.Load() > 0 && p.cfg.Interrupt() {
		if endsWithin(InterruptWait(), p.canceled.Done()) {
			return
		}
		if n := p.inFlight.Load(); n > 0 {
			p.cfg.Logger.Warn("handlers have ignored the interrupt; their tasks are released, and can run again while they continue", "tasks", n)
		}
	}
	if p.Cut(); !endsWithin(timeouts.SettleTimeout, nil) {
		p.cfg.Logger.Warn("stopping with unrecorded task outcomes; these tasks run again when their claims expire")
	}
}

// awaitShutdown lets the handlers of a replaced pool run until their outcomes are recorded, or the
// process shuts down. It returns the timeouts of the stop.
func (p *Pool) awaitShutdown(recorded <-chan struct{}) config.Relay {
	if process := p.cfg.Process; process != nil {
		select {
		case <-process.shutdown:
			return process.timeouts
		case <-recorded:
		case <-p.cfg.Stop:
		case <-p.canceled.Done():
		}
	}
	return p.cfg.Relay
}

// Cut cancels the requests in flight during shutdown. They use no attempt.
func (p *Pool) Cut() { p.cancel() }
