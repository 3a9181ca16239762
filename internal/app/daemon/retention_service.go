package daemon

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// retentionService runs a cleanup job in the background. Its failures
// affect neither delivery nor readiness.
type retentionService struct {
	job         drivers.CleanupJob
	source      *source
	metrics     *retentionMetrics
	statusEvery time.Duration // interval of the database metrics; 0 disables them
	log         *slog.Logger
}

func (d *Daemon) addRetention(s *source, c *config.Config, registry driverkit.Registry) error {
	for _, job := range drivers.CleanupJobs(c, s.conf) {
		r := &retentionService{job: job, source: s, metrics: newRetentionMetrics(s.conf.Name, job.Table), log: s.log.With("job", job.Table)}
		if collectsDatabaseMetrics(c) {
			r.statusEvery = c.Metrics.DatabaseEvery
		}
		if err := registry.Register(r.metrics); err != nil {
			return err
		}
		d.retention = append(d.retention, r)
	}
	return nil
}

// run returns when ctx ends.
func (r *retentionService) run(ctx context.Context) {
	if !r.source.conf.InboxOnly() && !r.source.waitForRelay(ctx) {
		return
	}
	for delay := againMin; ; delay = min(2*delay, againMax) {
		err := drivers.Explain(r.serve(ctx))
		if ctx.Err() != nil {
			return
		}
		r.metrics.failures.Add(1)
		r.log.Error("cleanup cannot start and will be retried; delivery is not affected", "error", err, "hint", outrider.Hint(err), "in", delay)
		if !ctxtime.Sleep(ctx, delay) {
			return
		}
	}
}

// waitForRelay waits until the relay has registered its destinations.
func (s *source) waitForRelay(ctx context.Context) bool {
	for ctxtime.Sleep(ctx, 100*time.Millisecond) {
		if health, _ := s.stands(); health.Running {
			return true
		}
	}
	return false
}

// serve runs the job until ctx ends, or returns the reason why it cannot start.
func (r *retentionService) serve(ctx context.Context) error {
	c, err := r.job.Open(ctx, r.source.log, r.metrics.recordProgress, func(error) { r.metrics.failures.Add(1) })
	if err != nil {
		return err
	}
	defer c.Close()
	if err := r.readStatus(ctx, c); err != nil {
		return err
	}
	var running sync.WaitGroup
	running.Go(func() { c.Run(ctx) })
	for r.statusEvery > 0 && ctxtime.Sleep(ctx, r.statusEvery) {
		_ = r.readStatus(ctx, c) // Run reads the same row and reports the failure
	}
	running.Wait()
	return nil
}

func (r *retentionService) readStatus(ctx context.Context, c *drivers.Cleaner) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	status, err := c.Status(ctx)
	if err == nil && r.statusEvery > 0 {
		r.metrics.status.Store(&status)
	}
	return err
}
