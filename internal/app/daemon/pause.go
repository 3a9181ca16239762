package daemon

import (
	"cmp"
	"context"

	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/relay"
)

// runRelay runs r, pausing the destinations that an operator has paused.
func (s *source) runRelay(ctx context.Context, r *relay.Relay) error {
	defer s.followParent(ctx, r)()
	refresh := func(report *pauses.Report) {
		report.RenewalLimit = r.Health().RenewalLimit
		report.Unresponsive = s.unresponsive()
	}
	return s.withPauses(ctx, pauses.Report{Name: r.Health().Name, Refresh: refresh}, r.SetPaused, func(service *drivers.Service) error {
		background := connpool.As(ctx, connpool.Background)
		stop := service.RecordMatches(background, s.settings, r.Health)
		defer stop()
		stopFollowing, err := service.FollowListeners(background, s.listeners, r.Health)
		if err == nil {
			defer stopFollowing()
		}
		if ctx.Err() != nil {
			return nil // it was stopped before it could start
		}
		if err != nil {
			return err
		}
		return r.Run(ctx)
	})
}

// runPool is runRelay for task workers.
func (s *source) runPool(ctx context.Context, pool *worker.Pool) error {
	self := pauses.Report{Name: s.engine.Name, Worker: true, Serves: []string{pool.Health().Destinations[0].Name}}
	self.Refresh = func(report *pauses.Report) {
		report.SchedulesUnread = pool.InterceptedWorkers()
		report.Unresponsive = s.unresponsive()
	}
	var limits []pauses.Limits
	for _, e := range s.workers.config.Endpoints {
		self.Serves = append(self.Serves, e.Name)
		limits = append(limits, limitsOf(e)...)
	}
	return s.withPauses(pauses.WithLimits(ctx, limits, pool.Usage), self, pool.SetPaused, func(*drivers.Service) error {
		pool.Run(ctx)
		return nil
	})
}

func limitsOf(e worker.Endpoint) (limits []pauses.Limits) {
	all := pauses.Limits{Concurrency: e.Concurrency, WorkerConcurrency: e.Concurrency, WorkerRate: e.Rate.PerSecond, InstanceRate: e.InstanceRate.PerSecond, Every: e.Every, Prefetch: e.Prefetch,
		WorkerSharedConcurrency: e.SharedConcurrency, WrittenWorkerRate: e.Rate.Written, WrittenInstanceRate: e.InstanceRate.Written}
	if e.Cost != nil {
		all.WorkerCostRate, all.CostEstimate = e.Cost.Rate.PerSecond, float64(e.Cost.Estimate)
		all.WrittenCostRate = e.Cost.Rate.Written
	}
	if len(e.Types) == 0 {
		return []pauses.Limits{all}
	}
	for _, t := range e.Types {
		l := all
		l.Type, l.Concurrency, l.GroupConcurrency, l.Rate = t.Name, cmp.Or(t.Concurrency, e.Concurrency), t.GroupConcurrency, t.Rate.PerSecond
		l.SharedConcurrency, l.GroupRate = t.SharedConcurrency, t.GroupRate.PerSecond
		l.Priority, l.WrittenRate, l.WrittenGroupRate = t.Priority, t.Rate.Written, t.GroupRate.Written
		if t.Cost != nil {
			l.CostEstimate = float64(t.Cost.Estimate)
		}
		if e.IsFailureType(t.Name) {
			l = l.OfFailures()
		}
		limits = append(limits, l)
	}
	return limits
}

// withPauses calls run once the pauses are known, and meanwhile passes the paused names to setPaused.
func (s *source) withPauses(ctx context.Context, self pauses.Report, setPaused func([]string), run func(*drivers.Service) error) error {
	service, err := drivers.NewService(nil, s.conf, s.store, s.log, drivers.ServiceOptions{})
	if err != nil {
		s.store = nil // NewService has closed it
		return err
	}
	c := service.Config()
	defer c.DB.Close() // the source closes the store
	var settings []pauses.Settings
	for _, each := range s.settings {
		settings = append(settings, pauses.Settings(each))
	}
	stop := pauses.Table{DB: c.DB, Dialect: c.Dialect, Name: c.Table}.Follow(pauses.WithSettings(connpool.As(ctx, connpool.Delivery), settings), self, s.log, setPaused)
	defer stop()
	defer context.AfterFunc(ctx, func() {
		if self.Worker && s.workers.retired.Load() { // its handlers can run for long, and its successor reports for the process
			stop()
		}
	})()
	if ctx.Err() != nil {
		return nil // it was stopped before it could start
	}
	return run(service)
}
