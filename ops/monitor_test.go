package ops_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

func (f *fixture) monitored(slas ...ops.SLA) *ops.Service {
	f.Helper()
	s, err := ops.NewService(ops.ServiceConfig{Store: f.store, DB: f.db, Dialect: f.dialect, SLAs: slas})
	f.check(err)
	return s
}

func (f *fixture) recordedRelay(s *ops.Service, to sink.Sink) (stop func()) {
	f.Helper()
	recorder, err := ops.NewRecorder(s, ops.RecorderConfig{Interval: 50 * time.Millisecond})
	f.check(err)
	r, err := relay.New(patient.Relay(relay.Config{Store: f.store, Logger: slog.New(slog.NewTextHandler(f.Output(), nil)), Hooks: recorder.Hooks(relay.Hooks{}),
		Destinations: []relay.Destination{{Name: "main", Sink: to}}}))
	f.check(err)
	stopRelay := f.background(func(ctx context.Context) { _ = r.Run(ctx) })
	stopRecorder := f.background(func(ctx context.Context) { recorder.Run(ctx, r.Health) })
	return func() { r.Cut(); stopRelay(); stopRecorder() }
}

func TestMonitorCoversAllRelays(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.exec(`insert into outbox_samples values ('outbox_events', 0, 1, 1, '{}'), ('outbox_events', 1, 1, 1, '{}')`)
		reader, to := f.monitored(), memsink.New(memsink.Config{})
		breakers := func() []ops.BreakerState {
			report, err := reader.Breakers(f.Context())
			f.check(err)
			return report.Destinations
		}
		series := func(r ops.SeriesRequest) ops.Series {
			s, err := reader.Series(f.Context(), r)
			f.check(err)
			return s
		}
		writer := f.monitored(ops.SLA{Destination: "main", MaxAge: time.Hour})
		stopFirst, stopSecond := f.recordedRelay(writer, to), f.recordedRelay(writer, to)
		testkit.Until(f, "both relays report", func() bool { b := breakers(); return len(b) == 1 && b[0].Relays == 2 })
		equal(f, "expired samples", f.count("outbox_samples where recorder = 1"), 0)

		f.enqueue(100)
		testkit.Until(f, "the events are delivered", func() bool { return to.Len() >= 100 })
		testkit.Until(f, "the events are recorded", func() bool { return *series(ops.SeriesRequest{}).Total.Published >= 100 })
		to.Break(errors.New("broker is down"))
		f.enqueue(100)
		testkit.Until(f, "a breaker opens", func() bool {
			b := breakers()
			return len(b) == 1 && b[0].State == "open" && strings.Contains(b[0].Error, "broker is down")
		})
		stopFirst()
		stopSecond()
		testkit.Until(f, "stopped relays have no breakers", func() bool { return len(breakers()) == 0 })

		for _, window := range []float64{900, 86400} {
			s := series(ops.SeriesRequest{Destination: "main", WindowSeconds: window})
			equal(f, "published", *s.Total.Published, float64(to.Len()))
			equal(f, "SLA", *s.Total.SLASeconds, 3600)
			equal(f, "has a latency", *s.Total.P99Seconds > 0, true)
			equal(f, "step before the start", s.Points[0], ops.SeriesPoint{Time: s.Points[0].Time})
		}
		equal(f, "another destination", series(ops.SeriesRequest{Destination: "other"}).Total.Published, nil)
		for _, r := range []ops.SeriesRequest{{WindowSeconds: -1}, {WindowSeconds: math.NaN()}, {WindowSeconds: 1e18}, {Points: 1001}} {
			_, err := reader.Series(f.Context(), r)
			equal(f, fmt.Sprintf("%+v is invalid", r), errors.Is(err, ops.ErrInvalid), true)
		}
	})
}

// unresponsiveSink keeps its messages in flight.
type unresponsiveSink struct{ sink.Sink }

func (s unresponsiveSink) Publish(ctx context.Context, b sink.Batch) {
	<-ctx.Done()
	s.Sink.Publish(ctx, b)
}

func TestMonitorAgesByType(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		limits := func(placed, others time.Duration) *ops.Service {
			return f.monitored(ops.SLA{Destination: "main", MaxAge: others}, ops.SLA{Destination: "main", Type: "Placed", MaxAge: placed})
		}
		strict, lenient := limits(time.Nanosecond, time.Hour), limits(time.Hour, time.Nanosecond)
		f.enqueue(3)
		defer f.recordedRelay(strict, unresponsiveSink{memsink.New(memsink.Config{})})()
		testkit.Until(f, "an event is PUBLISHING", func() bool {
			status, err := f.store.Status(f.Context())
			f.check(err)
			v, err := strict.Vitals(f.Context(), status)
			f.check(err)
			return !v.OldestPublishing["main"].IsZero()
		})
		for service, breached := range map[*ops.Service]bool{strict: true, lenient: false} {
			report, err := service.SLA(f.Context())
			f.check(err)
			equal(f, "breached", report.Breached, breached)
			equal(f, "age of other types", report.Ages[0].AgeSeconds, 0)
			equal(f, "Placed has an exact age", report.Ages[1].AgeSeconds > 0 && !report.Ages[1].Estimate, true)
		}
	})
}

func TestPublishedCountOmitsFilteredEvents(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "native")
		l.add("Placed", "Placed", "Paid")
		recorder, err := ops.NewRecorder(l.service, ops.RecorderConfig{Interval: 50 * time.Millisecond})
		f.check(err)
		r, err := relay.New(patient.Relay(relay.Config{Store: f.store, Logger: slog.New(slog.DiscardHandler), Hooks: recorder.Hooks(relay.Hooks{}),
			Destinations: []relay.Destination{{
				Name: "main", Sink: memsink.New(memsink.Config{}), Match: func(r *outrider.Record) bool { return r.Type == "Paid" },
			}}}))
		f.check(err)
		stopRelay := f.background(func(ctx context.Context) { _ = r.Run(ctx) })
		stopRecorder := f.background(func(ctx context.Context) { recorder.Run(ctx, r.Health) })
		l.settled()
		// A recorder writes no last sample if it is stopped while it starts, or if the write is slow.
		testkit.Until(f, "the delivery is recorded", func() bool {
			series, err := l.service.Series(f.Context(), ops.SeriesRequest{})
			f.check(err)
			return series.Total.Published != nil && *series.Total.Published > 0
		})
		stopRelay()
		stopRecorder()
		series, err := l.service.Series(f.Context(), ops.SeriesRequest{})
		f.check(err)
		equal(f, "published", *series.Total.Published, 1)
	})
}
