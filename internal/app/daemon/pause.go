package daemon

import (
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
		report.States = pool.States()
		report.SchedulesUnread = pool.InterceptedWorkers()
		report.Unresponsive = s.unresponsive()
	}
	self.Limits = pool.Limits()
	for _, e := range s.workers.config.Endpoints {
		self.Serves = append(self.Serves, e.Name)
	}
	return s.withPauses(ctx, self, pool.SetPaused, func(*drivers.Service) error {
		pool.Run(ctx)
		return nil
	})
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
	for _, each := range s.settings {
		self.Settings = append(self.Settings, pauses.Settings(each))
	}
	stop := pauses.Table{DB: c.DB, Dialect: c.Dialect, Name: c.Table}.Follow(connpool.As(ctx, connpool.Delivery), self, s.log, setPaused)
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
