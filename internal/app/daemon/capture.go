package daemon

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/app/pgcdc"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// captureService runs a source's log capture, and observes either mode. It is
// independent of the relay, so neither stops when the other does.
type captureService struct {
	config   pgcdc.Config
	metrics  *captureMetrics
	interval time.Duration // between readings of the status
	// nextEvent lets each verification continue where the previous one ended.
	nextEvent int64
}

func (d *Daemon) addCapture(s *source, c *config.Config, registry driverkit.Registry) error {
	if s.conf.Captured == nil {
		return nil
	}
	db, dialect, err := drivers.OpenExistingDB(s.conf)
	if err != nil {
		return err
	}
	d.cleanups.add("capture "+s.conf.Name, func(context.Context) error { return db.Close() })
	host, _ := os.Hostname() // empty if it is unknown
	service := &captureService{metrics: newCaptureMetrics(s.conf.Name), interval: cmp.Or(max(c.Metrics.DatabaseEvery, 0), time.Minute)}
	captured := func(events, unmappable int) {
		service.metrics.count(events, unmappable)
		if r := s.relay.Load(); r != nil {
			r.Wake() // saves the wait for the store's next poll
		}
	}
	service.config = pgcdc.Config{
		DB: capture.DB{DB: db, Dialect: dialect}, Spec: drivers.CaptureSpec(s.conf), Logger: s.log, Captured: captured,
		Owner: cmp.Or(c.Relay.Name, fmt.Sprintf("%s/%d", host, os.Getpid())), Timeout: max(2*c.Relay.LeaseTTL, 5*time.Second),
	}
	d.captures = append(d.captures, service)
	return registry.Register(service.metrics)
}

func (s *captureService) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	if s.config.Spec.Mode == capture.Log {
		running.Go(func() { pgcdc.Run(connpool.As(ctx, connpool.Delivery), s.config) })
	}
	reported := ""
	for again := true; again; again = ctxtime.Sleep(ctx, s.interval) {
		switch err := s.observe(ctx); {
		case err == nil:
			reported = ""
		case ctx.Err() == nil && err.Error() != reported:
			reported = err.Error()
			s.config.Logger.Error("capture needs attention", "error", err, "hint", outrider.Hint(err))
		}
	}
}

// observe updates the gauges, and returns the problem to log. Package pgcdc logs those that stop log capture.
func (s *captureService) observe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	status, err := s.config.DB.Verify(ctx, capture.Scope{Mapping: &s.config.Spec.Mapping, FromEvent: s.nextEvent})
	s.metrics.status.Store(status)
	if status != nil {
		s.nextEvent = status.NextEvent
	}
	if s.config.Spec.Mode == capture.Log && (status == nil || !status.Continues && status.Health != capture.Unknown) {
		return err
	}
	if status != nil && status.WriteErr != nil {
		return status.WriteErr
	}
	return cmp.Or(err, status.Err(), status.CheckSpec(s.config.Spec), status.OwnerErr())
}
