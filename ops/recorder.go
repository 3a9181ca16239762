package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
)

const (
	maxSampleInterval = 5 * time.Minute
	// lastSampleTimeout bounds how long the last sample can delay a shutdown.
	lastSampleTimeout = 2 * time.Second
)

// RecorderConfig sets up a Recorder.
type RecorderConfig struct {
	// Interval is the time between samples, from 10 ms to 5 minutes. It is extended
	// if sampling would take more than a tenth of the time. Default: 15 seconds.
	Interval time.Duration

	// Counters are the counters to sample, for a relay that was created before
	// the Recorder. Default: new ones, which Recorder.Hooks updates.
	Counters *RelayCounters
}

// Recorder stores samples of one relay's activity in the ops tables, for
// Monitor.Series and Monitor.Breakers. It deletes samples after a day. Its
// failures do not affect delivery, and it does nothing while the tables are absent.
type Recorder struct {
	*RelayCounters
	monitor  *Monitor
	interval time.Duration
}

// NewRecorder returns a Recorder for a relay of the service's table.
func NewRecorder(s *Service, c RecorderConfig) (*Recorder, error) {
	if s == nil {
		return nil, errors.New("ops: NewRecorder requires a Service")
	}
	c.Interval = cmp.Or(c.Interval, 15*time.Second)
	if c.Interval < 10*time.Millisecond || c.Interval > maxSampleInterval {
		return nil, fmt.Errorf("ops: RecorderConfig.Interval is %v; expected 10ms to 5m", c.Interval)
	}
	return &Recorder{RelayCounters: cmp.Or(c.Counters, &RelayCounters{}), monitor: s.Monitor, interval: c.Interval}, nil
}

// Run records samples until ctx ends. health is the relay's Health method.
func (r *Recorder) Run(ctx context.Context, health func() relay.Health) {
	warned := false
	for {
		s := &sampler{Recorder: r, id: rand.Int64(), health: health}
		err := s.run(ctx)
		warned = warned && s.written == 0
		if err != nil && ctx.Err() == nil && !warned && !errors.Is(err, ErrNoOpsTables) && !errors.Is(err, migrate.ErrOlder) {
			warned = true
			r.monitor.cfg.Logger.Warn("cannot record samples for charts; delivery is not affected", "error", err,
				"hint", "if the database is available, check that the relay has SELECT, INSERT and DELETE on outbox_samples")
		}
		if sleep(ctx, idleIntervals*r.interval) != nil {
			return
		}
		for name := range r.counters.Range {
			r.of(fmt.Sprint(name)).take() // these events belong to the gap
		}
	}
}

// RelayCounters count a relay's events between samples. The zero value is ready to use.
type RelayCounters struct {
	counters sync.Map // destination name to *destinationCounters
}

type destinationCounters struct {
	failed, retried atomic.Int64
	published       [timeseries.Buckets]atomic.Int64 // by latency
	created         time.Time
	lastPublished   atomic.Int64 // in nanoseconds since created, or 0
}

// Hooks returns hooks for relay.Config that count events and also call next.
func (c *RelayCounters) Hooks(next relay.Hooks) relay.Hooks {
	hooks := next
	hooks.Event = func(destination string, rec *outrider.Record, o relay.EventOutcome) {
		switch o.Outcome {
		case relay.Published:
			c.of(destination).addPublished(o.Latency)
		case relay.Failed:
			c.of(destination).failed.Add(1)
		case relay.Retried:
			c.of(destination).retried.Add(1)
		}
		if next.Event != nil {
			next.Event(destination, rec, o)
		}
	}
	return hooks
}

func (c *RelayCounters) of(destination string) *destinationCounters {
	v, ok := c.counters.Load(destination)
	if !ok {
		v, _ = c.counters.LoadOrStore(destination, &destinationCounters{created: time.Now()})
	}
	return v.(*destinationCounters) //nolint:errcheck // no other type is stored
}

func (c *destinationCounters) addPublished(latency time.Duration) {
	c.lastPublished.Store(max(1, int64(time.Since(c.created))))
	c.published[timeseries.Bucket(latency)].Add(1)
}

// lastDelivery returns the time of the last delivery by the clock that shows now, or zero.
func (c *destinationCounters) lastDelivery(now time.Time) time.Time {
	at := time.Duration(c.lastPublished.Load())
	if at == 0 {
		return time.Time{}
	}
	return now.Add(at - time.Since(c.created))
}

// take returns the counts and resets them.
func (c *destinationCounters) take() timeseries.Measurement {
	m := timeseries.Measurement{Failed: c.failed.Swap(0), Retried: c.retried.Swap(0), Latency: timeseries.Histogram{}}
	for bucket := range c.published {
		if n := c.published[bucket].Swap(0); n > 0 {
			m.Latency[bucket] = n
			m.Published += n
		}
	}
	return m
}
