package daemon

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
)

// monitorTimeout bounds one round of monitoring queries.
const monitorTimeout = 30 * time.Second

// monitor runs a source's chart samples, operational gauges and heartbeat. It is
// background work, and its failures affect neither delivery nor readiness.
type monitor struct {
	config *config.Config
	source *source

	// Each of these is nil if it is turned off.
	counters  *ops.RelayCounters
	gauges    *serviceGauges
	heartbeat *heartbeat
}

// addMonitor must be called before the source's relay is created, because it adds hooks.
func (d *Daemon) addMonitor(s *source, c *config.Config, registry driverkit.Registry) (err error) {
	m := &monitor{config: c, source: s}
	d.monitors = append(d.monitors, m)
	if c.Metrics.SampleEvery > 0 {
		m.counters = &ops.RelayCounters{}
		s.engine.Hooks = m.counters.Hooks(s.engine.Hooks)
	}
	if s.gauges != nil {
		m.gauges = newServiceGauges(s.gauges)
		m.gauges.pool = s.workers.pool.Load
		err = registry.Register(m.gauges)
	}
	if s.conf.Heartbeat != nil {
		m.heartbeat = newHeartbeat(s.conf.Name, s.conf.Heartbeat.Every)
		m.heartbeat.observe(&s.engine)
		err = errors.Join(err, registry.Register(m.heartbeat))
	}
	return err
}

// run returns when ctx ends, or at once if everything is turned off.
func (m *monitor) run(ctx context.Context) {
	if m.counters == nil && m.gauges == nil && m.heartbeat == nil {
		return
	}
	for delay := againMin; m.source.waitForRelay(ctx); delay = min(2*delay, againMax) {
		if err := m.serve(ctx); ctx.Err() == nil {
			m.source.log.Warn("monitoring cannot start and will be retried; delivery is not affected", "error", err, "in", delay)
		}
		ctxtime.Sleep(ctx, delay)
	}
}

// serve runs until ctx ends, or returns the reason why it cannot start.
func (m *monitor) serve(ctx context.Context) error {
	service, err := drivers.OpenService(ctx, m.config, m.source.conf, m.source.log)
	if err != nil {
		return err
	}
	defer service.Close()
	var running sync.WaitGroup
	if m.counters != nil {
		recorder, err := ops.NewRecorder(service.Service, ops.RecorderConfig{Interval: m.config.Metrics.SampleEvery, Counters: m.counters})
		if err != nil {
			return err
		}
		running.Go(func() { recorder.Run(ctx, m.redactedHealth) })
	}
	if m.gauges != nil {
		running.Go(func() { m.gauges.run(ctx, service.Service) })
	}
	if c := service.Config(); m.heartbeat != nil {
		running.Go(func() { m.heartbeat.run(ctx, c.DB, c.Dialect, m.source.log) })
	}
	running.Wait()
	return nil
}

func (m *monitor) redactedHealth() relay.Health {
	health, _ := m.source.stands()
	for i, d := range health.Destinations {
		health.Destinations[i].Error = m.config.Redact(d.Error)
		for j, f := range d.Failures {
			d.Failures[j].Error, d.Failures[j].Hint = m.config.Redact(f.Error), m.config.Redact(f.Hint)
		}
	}
	return health
}
