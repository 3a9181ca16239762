package daemon

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// A source that cannot be served is tried again after these waits: each is twice
// the one before.
const (
	againMin = time.Second
	againMax = 30 * time.Second
)

// source is one of the configuration's, with the relay that works on it.
type source struct {
	conf    config.Source
	log     *slog.Logger
	metrics driverkit.RelayMetrics
	gauges  *databaseGauges // nil: none
	engine  relay.Config    // all but the store
	workers sourceWorkers
	parent  Parent // nil unless the source has listeners, or handlers in embedded mode
	// settings are reported to operators.
	settings []ops.DeliverySettings
	// destinations and listeners are empty for a task table.
	destinations []config.Destination
	listeners    []ops.Listener
	// maxAttempts is the highest limit of the workers or destinations.
	maxAttempts int

	store store.SQLStore // nil: not open
	relay atomic.Pointer[relay.Relay]
	// rowLayout reports that the store is a MySQL outbox that was opened with the row layout.
	rowLayout atomic.Bool
	// failure is why the source could not be served the last time.
	failure atomic.Pointer[error]
}

// open opens the source's outbox.
func (s *source) open(ctx context.Context) error {
	st, err := drivers.OpenStore(ctx, s.conf, s.log)
	if err != nil {
		return s.failed(err)
	}
	// The database may have been unreachable at startup.
	if err := cmp.Or(drivers.StartRefusal(ctx, s.conf), drivers.CheckNewDestinations(ctx, s.conf, s.destinations)); err != nil {
		return s.failed(errors.Join(err, st.Close()))
	}
	s.store = st
	s.rowLayout.Store(s.conf.IsMySQLOutbox() && !st.Capabilities().FanOut)
	drivers.WarnOfUnfitColumns(ctx, s.conf, s.maxAttempts, s.log)
	return nil
}

// openFigures opens the source once more, so that its figures do not depend on
// the relay's store.
func (s *source) openFigures(ctx context.Context) (figures, error) {
	return drivers.OpenStore(ctx, s.conf, s.log)
}

// close undoes open.
func (s *source) close(context.Context) error {
	if s.store == nil {
		return nil
	}
	st := s.store
	s.store = nil
	return st.Close()
}

// prepare makes the relay of a source that is open.
func (s *source) prepare() error {
	c := s.engine
	c.Store = s.store
	r, err := relay.New(c)
	if err != nil {
		return s.failed(err)
	}
	s.metrics.WatchHealth(r.Health)
	s.relay.Store(r)
	return nil
}

// run relays from the source until ctx ends. Where it cannot begin, as with a
// database that is away, it tries again for as long as alone does not say that
// no source is served.
func (s *source) run(ctx context.Context, alone func() bool) error {
	for wait := againMin; ; wait = min(2*wait, againMax) {
		err := s.serve(ctx)
		if err == nil || ctx.Err() != nil || alone() {
			return err
		}
		s.log.Error("source is unavailable and will be retried; other sources are not affected", "error", err, "hint", outrider.Hint(err), "in", wait)
		if !ctxtime.Sleep(ctx, wait) {
			return nil
		}
	}
}

// serve opens what is not open and relays until ctx ends, or says why it cannot
// begin.
func (s *source) serve(ctx context.Context) error {
	if s.store == nil {
		if err := s.open(ctx); ctx.Err() != nil {
			return nil //nolint:nilerr // it was stopped
		} else if err != nil {
			return err
		}
	}
	if s.conf.IsTasks() {
		return s.runWorkers(ctx)
	}
	if s.relay.Load() == nil {
		if err := s.prepare(); err != nil {
			return err
		}
	}
	err := s.runRelay(ctx, s.relay.Load())
	if err == nil {
		return nil
	}
	err = s.failed(err)
	if ctx.Err() == nil { // it could not join, and a relay runs once
		s.relay.Store(nil)
		if e := s.close(ctx); e != nil {
			s.log.Warn("cannot close source", "error", e)
		}
	}
	return err
}

// SourceError is an error that concerns one source.
type SourceError struct {
	Source string
	Err    error
}

func (e *SourceError) Error() string { return "source " + e.Source + ": " + e.Err.Error() }

func (e *SourceError) Unwrap() error { return e.Err }

// failed notes why the source is not served, and says of which it is.
func (s *source) failed(err error) error {
	err = drivers.Explain(err)
	err = outrider.WithHint(&SourceError{s.conf.Name, err}, outrider.Hint(err))
	s.failure.Store(&err)
	return err
}

// stands is how the relay is, and why there is none.
func (s *source) stands() (h relay.Health, failure error) {
	if r := s.relay.Load(); r != nil {
		h = r.Health()
	} else if p := s.workers.pool.Load(); p != nil {
		h = p.Health()
	}
	if err := s.failure.Load(); err != nil && !h.Running {
		failure = *err
	}
	return h, failure
}
