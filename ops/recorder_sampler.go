package ops

import (
	"context"
	"encoding/json"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

const (
	// idleIntervals is the number of idle intervals that share one row.
	idleIntervals = 4
	// sampleGrace is how late a sample can be before its relay counts as stopped.
	sampleGrace = 10 * time.Second
	// maxQuietAge limits how long samples repeat an empty backlog while the source has no work.
	maxQuietAge = 5 * time.Minute
	// readShare is for how many times its duration a read of the backlogs is not repeated.
	readShare = 10
)

// sampler writes one uninterrupted sequence of samples.
type sampler struct {
	*Recorder
	id     int64
	health func() relay.Health

	end           time.Time        // of the previous interval, by the database's clock
	backlogs      map[string]int64 // the exact counts at that time
	idle, summary timeseries.Sample
	wasIdle       bool
	written       int

	lastRead     []store.DestinationStatus
	readAt       time.Time
	silenceEnded <-chan struct{} // nil unless the source was silent at that time

	sampledCauses []string // see leadingCauses
	sampledEarly  bool
	sampledWaits  bool          // the last sample had some
	advanced      time.Duration // by how much it was early for them
}

// run returns when ctx ends or after an error.
func (s *sampler) run(ctx context.Context) error {
	err := s.monitor.audit.Ready(ctx)
	if err != nil {
		return err
	}
	if s.end, err = s.monitor.db.Clock(ctx); err != nil {
		return err
	}
	if err := s.trim(ctx); err != nil {
		return err
	}
	began := time.Now()
	s.backlogs = exactBacklogs(s.readBacklogs(ctx))
	first := min(s.interval, max(time.Second, readShare*time.Since(began)))

	// Writes outlive ctx briefly, so that a shutdown loses no counts.
	writing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(ctxtime.Limit(lastSampleTimeout), cancel) })()
	for wait := first; s.awaitSample(ctx, wait) == nil; {
		started := time.Now()
		destinations := s.currentBacklogs(ctx)
		wait = min(max(s.interval, readShare*time.Since(started)), maxSampleInterval)
		if err := s.sample(writing, destinations, (idleIntervals+1)*wait+sampleGrace); err != nil {
			return err
		}
	}
	return s.sample(writing, nil, 0)
}

// currentBacklogs omits the queries if the backlogs were empty, and the same silence still lasts.
func (s *sampler) currentBacklogs(ctx context.Context) []store.DestinationStatus {
	_, ended := idle.From(ctx).Interval(time.Second)
	if ended == nil || ended != s.silenceEnded || !s.wasIdle || time.Since(s.readAt) >= maxQuietAge {
		s.lastRead, s.readAt, s.silenceEnded = s.readBacklogs(ctx), time.Now(), ended
	}
	return s.lastRead
}

// readBacklogs returns nil after an error. The relay's own counts are still recorded.
func (s *sampler) readBacklogs(ctx context.Context) []store.DestinationStatus {
	ctx, cancel := context.WithTimeout(ctx, max(s.interval, sampleGrace))
	defer cancel()
	status, err := s.monitor.inspectStore(ctx)
	if err != nil {
		s.monitor.cfg.Logger.Debug("cannot sample the backlog", "error", err)
		return nil
	}
	return status.Destinations
}

func undeliveredEvents(d store.DestinationStatus) int64 {
	return d.Pending.N + d.Publishing.N + d.Waiting.N
}

func exactBacklogs(destinations []store.DestinationStatus) map[string]int64 {
	counts := map[string]int64{}
	for _, d := range destinations {
		if !d.Pending.Estimate && !d.Publishing.Estimate && !d.Waiting.Estimate {
			counts[d.Name] = undeliveredEvents(d)
		}
	}
	return counts
}

// sample ends the current interval. A ttl of 0 marks the last one.
func (s *sampler) sample(ctx context.Context, destinations []store.DestinationStatus, ttl time.Duration) error {
	now, err := s.monitor.db.Clock(ctx)
	if err != nil {
		return err
	}
	if !now.After(s.end) { // the clock is coarse, or was set back
		now = s.end.Add(time.Microsecond)
	}
	health := s.health()
	next := timeseries.Sample{End: now, Span: now.Sub(s.end), TTL: ttl, Destinations: s.measure(destinations, health, now),
		TracksDeliveries: true, Relay: health.Name}
	if health.StoreError != "" {
		next.Database = timeseries.Failure{Error: s.monitor.cfg.Redact(cause.Summary(health.StoreError)), Age: health.StoreFailing}
	}
	s.end = now
	if err := s.writeDetail(ctx, next); err != nil {
		return err
	}
	s.summary.Append(next)
	if s.summary.Span < summarySpan && ttl > 0 {
		return nil
	}
	if err := s.flush(ctx, summaryTier, &s.summary); err != nil {
		return err
	}
	return s.trim(ctx)
}

func (s *sampler) measure(destinations []store.DestinationStatus, health relay.Health, now time.Time) map[string]timeseries.Measurement {
	previous := s.backlogs
	s.backlogs = exactBacklogs(destinations)
	backlogs, failed := map[string]*timeseries.Backlog{}, map[string]*int64{}
	for _, d := range destinations {
		backlogs[d.Name] = &timeseries.Backlog{Events: undeliveredEvents(d), Oldest: d.OldestPending}
		failed[d.Name] = &d.Failed.N
	}
	measurements := map[string]timeseries.Measurement{}
	s.sampledCauses, s.sampledWaits = leadingCauses(health, 0), hasWaits(health)
	for _, d := range health.Destinations {
		m := s.of(d.Name).take()
		m.LastDelivery = s.of(d.Name).lastDelivery(now)
		m.Backlog, m.FailedRows, m.SLAs = backlogs[d.Name], failed[d.Name], s.monitor.slas.of(d.Name)
		before, wasExact := previous[d.Name]
		if after, isExact := s.backlogs[d.Name]; wasExact && isExact {
			m.Growth = new(after - before)
		}
		if d.Circuit != relay.CircuitClosed.String() {
			m.Breaker = timeseries.Breaker{State: d.Circuit, Down: d.Down, Error: cause.Summary(d.Error)}
		}
		m.Failures = sampledFailures(d.Failures)
		for _, w := range d.Waits[:min(len(d.Waits), maxSampledWaits)] {
			m.Waits = append(m.Waits, timeseries.Wait{Wait: w})
		}
		measurements[d.Name] = m
	}
	return measurements
}

// writeDetail writes a sample, unless it only continues an idle period.
func (s *sampler) writeDetail(ctx context.Context, next timeseries.Sample) error {
	stillIdle := s.wasIdle && next.Idle() && next.TTL > 0
	s.wasIdle = next.Idle()
	if stillIdle {
		s.idle.Append(next)
		if s.idle.Span < idleIntervals*s.interval {
			return nil
		}
	}
	if err := s.flush(ctx, detailTier, &s.idle); err != nil || stillIdle {
		return err
	}
	return s.flush(ctx, detailTier, &next)
}

// flush writes a sample unless it is empty, and clears it.
func (s *sampler) flush(ctx context.Context, tier int, sample *timeseries.Sample) error {
	if sample.Span == 0 {
		return nil
	}
	data, err := json.Marshal(sample)
	if err != nil {
		return err
	}
	set := opsdb.SampleSet{Table: s.monitor.cfg.Table, Tier: tier}
	if err := s.monitor.db.Samples.Add(ctx, set, opsdb.Sample{Recorder: s.id, End: sample.End, Measurements: data}); err != nil {
		return err
	}
	*sample = timeseries.Sample{}
	s.written++
	return nil
}

func (s *sampler) trim(ctx context.Context) error {
	for tier, keep := range []time.Duration{detailTier: detailWindow, summaryTier: summaryWindow} {
		if err := s.monitor.db.Samples.Trim(ctx, opsdb.SampleSet{Table: s.monitor.cfg.Table, Tier: tier}, s.end.Add(-keep)); err != nil {
			return err
		}
	}
	return nil
}
