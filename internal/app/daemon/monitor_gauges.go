package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// serviceGauges are the database metrics that need an ops.Service. They are
// refreshed from each status that databaseGauges collects.
type serviceGauges struct {
	base *databaseGauges
	pool func() *worker.Pool // returns nil unless the source's workers have started

	slaMaxAge, slaAge, oldestPublishing, partitionsEnd, clockSkew, paused, remaining *driverkit.Metric
	failingSchedules, skippingSchedules                                              *driverkit.Metric

	latest atomic.Pointer[gaugeSnapshot]
}

type gaugeSnapshot struct {
	at      time.Time
	samples []sample
}

type sample struct {
	metric *driverkit.Metric
	value  float64
	labels []string
}

func (s *gaugeSnapshot) add(d *driverkit.Metric, value float64, labels ...string) {
	s.samples = append(s.samples, sample{d, value, labels})
}

func newServiceGauges(base *databaseGauges) *serviceGauges {
	gauge := base.source.metric
	return &serviceGauges{
		base:              base,
		slaMaxAge:         gauge("sla_max_age_seconds", "Longest time that an event should wait for delivery.", "destination", "event_type"),
		slaAge:            gauge("sla_age_seconds", "Age of the oldest undelivered event that the SLA covered at the last collection, or 0 if there was none.", "destination", "event_type"),
		oldestPublishing:  gauge("oldest_publishing_timestamp_seconds", "Creation or replay time of the oldest PUBLISHING event, or 0 without one.", "destination"),
		partitionsEnd:     gauge("next_partition_timestamp_seconds", "Time from which new events need a partition that does not exist. Only for adopted tables that are partitioned by creation time."),
		clockSkew:         gauge("clock_skew_seconds", "How far the database's clock is ahead of this relay's. Negative if it is behind."),
		paused:            gauge("destination_paused", "1 if an operator has paused the destination, the worker or all workers, otherwise 0. The name of a task queue has 1 only if all of its workers are paused.", "destination"),
		remaining:         gauge("bulk_operation_remaining", "Events that unfinished bulk operations have yet to process.", "verb"),
		failingSchedules:  gauge("failing_schedules", "Recurring tasks that cannot be enqueued, or are more than a minute overdue. It omits those that are paused or off."),
		skippingSchedules: gauge("skipping_schedules", "Recurring tasks that have skipped an occurrence because of a task that is still unfinished."),
	}
}

// run refreshes the gauges until ctx ends.
func (g *serviceGauges) run(ctx context.Context, service *ops.Service) {
	for {
		select {
		case <-ctx.Done():
			return
		case status := <-g.base.collected:
			if err := g.refresh(ctx, service, status); err != nil && ctx.Err() == nil {
				g.base.countError(err)
			}
		}
	}
}

// refresh omits the gauges that it cannot read, and still updates the others.
func (g *serviceGauges) refresh(ctx context.Context, service *ops.Service, status store.Status) error {
	ctx, cancel := context.WithTimeout(ctx, monitorTimeout)
	defer cancel()
	s := &gaugeSnapshot{}
	err := errors.Join(g.addSLAs(ctx, s, service, status), g.addVitals(ctx, s, service, status),
		g.addPauses(ctx, s, service, status), g.addOperations(ctx, s, service), g.addSchedules(ctx, s, service, status))
	s.at = time.Now()
	g.latest.Store(s)
	return err
}

func (g *serviceGauges) addSLAs(ctx context.Context, s *gaugeSnapshot, service *ops.Service, status store.Status) error {
	report, err := service.SLAOf(ctx, status)
	for _, a := range report.Ages {
		if a.Type == driverkit.OtherType { // an embedded relay can record it, but the label value is taken
			continue
		}
		eventType := cmp.Or(a.Type, driverkit.OtherType)
		s.add(g.slaMaxAge, a.MaxAgeSeconds, a.Destination, eventType)
		s.add(g.slaAge, a.AgeSeconds, a.Destination, eventType)
	}
	return err
}

func (g *serviceGauges) addVitals(ctx context.Context, s *gaugeSnapshot, service *ops.Service, status store.Status) error {
	v, err := service.Vitals(ctx, status)
	if err != nil {
		return err
	}
	s.add(g.clockSkew, v.ClockSkewSeconds)
	if !v.PartitionsEndAt.IsZero() {
		s.add(g.partitionsEnd, unix(v.PartitionsEndAt))
	}
	for _, d := range status.Destinations {
		s.add(g.oldestPublishing, unix(v.OldestPublishing[d.Name]), d.Name)
	}
	return nil
}

func (g *serviceGauges) addPauses(ctx context.Context, s *gaugeSnapshot, service *ops.Service, status store.Status) error {
	pauses, err := service.PausedDestinations(ctx)
	if err != nil {
		return err
	}
	names := slices.Clone(service.Config().Workers)
	for _, d := range status.Destinations {
		if !slices.Contains(names, d.Name) {
			names = append(names, d.Name)
		}
	}
	for _, name := range names {
		// Alerts ignore the backlog of a paused name, and a queue's backlog includes that of every worker.
		hasBacklog := slices.ContainsFunc(status.Destinations, func(d store.DestinationStatus) bool { return d.Name == name })
		covers := func(p ops.DestinationPause) bool {
			return (p.Destination == name || p.Destination == ops.AllWorkers) && (!hasBacklog || len(p.Scope.Unpaused) == 0)
		}
		s.add(g.paused, boolValue(slices.ContainsFunc(pauses, covers)), name)
	}
	return nil
}

func (g *serviceGauges) addSchedules(ctx context.Context, s *gaugeSnapshot, service *ops.Service, status store.Status) error {
	if !status.Workers {
		return nil
	}
	failing, err := service.FailingSchedules(ctx, status)
	if pool := g.pool(); pool != nil {
		failing = append(failing, pool.UnavailableSchedules()...)
	}
	slices.Sort(failing)
	s.add(g.failingSchedules, float64(len(slices.Compact(failing))))
	var skipping float64
	for _, d := range status.Destinations {
		for _, schedule := range d.Schedules {
			skipping += boolValue(!schedule.SkippingSince.IsZero())
		}
	}
	s.add(g.skippingSchedules, skipping)
	return err
}

func (g *serviceGauges) addOperations(ctx context.Context, s *gaugeSnapshot, service *ops.Service) error {
	remaining := map[ops.Verb]float64{ops.VerbRedrive: 0}
	for request := (ops.ListOperationsRequest{Unfinished: true}); ; {
		page, err := service.ListOperations(ctx, request)
		if err != nil && !errors.Is(err, ops.ErrNoOpsTables) {
			return err
		}
		for _, o := range page.Operations {
			remaining[o.Verb] += float64(o.Progress.Remaining())
		}
		if request.After = page.Next; page.Next == "" {
			break
		}
	}
	for verb, n := range remaining {
		s.add(g.remaining, n, string(verb))
	}
	return nil
}

// Describe implements driverkit.Collector.
func (g *serviceGauges) Describe() []*driverkit.Metric {
	return []*driverkit.Metric{g.slaMaxAge, g.slaAge, g.oldestPublishing, g.partitionsEnd, g.clockSkew, g.paused, g.remaining, g.failingSchedules, g.skippingSchedules}
}

// Collect implements driverkit.Collector. It omits stale values.
func (g *serviceGauges) Collect(report driverkit.Report) {
	g.base.mu.Lock()
	defer g.base.mu.Unlock()
	if s := g.latest.Load(); s != nil && !g.base.overdue(s.at) {
		for _, m := range s.samples {
			report(m.metric, m.value, m.labels...)
		}
	}
}
