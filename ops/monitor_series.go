package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
)

// Samples are stored at two resolutions, so that a chart of a day reads few rows.
const (
	detailTier, summaryTier     = 0, 1
	detailWindow, summaryWindow = time.Hour, 24 * time.Hour
	summarySpan                 = 3 * time.Minute

	// maxSeriesSamples bounds the rows read from a tier. Older steps become gaps.
	maxSeriesSamples = 50_000
	// recentSamples is enough to include the latest sample of each of 64 relays.
	recentSamples = 64 * (idleIntervals + 1)
)

// Series returns the activity that relays have recorded. It returns
// ErrNoOpsTables if the table of samples does not exist.
func (m *Monitor) Series(ctx context.Context, r SeriesRequest) (Series, error) {
	seconds, points := cmp.Or(r.WindowSeconds, 3600), cmp.Or(r.Points, 120)
	if math.IsNaN(seconds) || seconds < 60 || seconds > summaryWindow.Seconds() {
		return Series{}, outrider.WithHint(errorf(ErrInvalid, "cannot chart a window of %v seconds", seconds), "use 60 to 86400 seconds")
	}
	if points < 10 || points > 1000 {
		return Series{}, outrider.WithHint(errorf(ErrInvalid, "cannot chart %d points", points), "use 10 to 1000 points")
	}
	if err := m.audit.Ready(ctx); err != nil {
		return Series{}, err
	}
	now, err := m.db.Clock(ctx)
	if err != nil {
		return Series{}, fmt.Errorf("read the samples: %w", err)
	}
	g := timeseries.Grid{Now: now, Step: time.Duration(math.Ceil(seconds/float64(points))) * time.Second}
	g.Steps = int(seconds / g.Step.Seconds())
	g.Start = now.Truncate(g.Step).Add(-time.Duration(g.Steps-1) * g.Step)
	samples, err := m.samplesOf(ctx, g)
	if err != nil {
		return Series{}, err
	}
	s := Series{Destination: strings.TrimSpace(r.Destination), StepSeconds: g.Step.Seconds()}
	for i, cells := range g.Fill(samples) {
		s.Points = append(s.Points, newSeriesPoint(g.Start.Add(time.Duration(i)*g.Step), cells, s.Destination))
	}
	g.Step, g.Steps = time.Duration(g.Steps)*g.Step, 1
	s.Total = newSeriesPoint(g.Start, g.Fill(samples)[0], s.Destination)
	return s, nil
}

// samplesOf reads a long window from the summaries, and completes it with the
// samples that have not been summarized yet.
func (m *Monitor) samplesOf(ctx context.Context, g timeseries.Grid) ([]timeseries.Sample, error) {
	details, err := m.readSamples(ctx, detailTier, g.Start, maxSeriesSamples)
	if err != nil || g.Now.Sub(g.Start) <= detailWindow {
		return details, err
	}
	summaries, err := m.readSamples(ctx, summaryTier, g.Start, maxSeriesSamples)
	summarized := map[int64]time.Time{}
	for _, s := range slices.Backward(summaries) {
		summarized[s.Recorder] = s.End
	}
	details = slices.DeleteFunc(details, func(s timeseries.Sample) bool { return !s.End.After(summarized[s.Recorder]) })
	return append(details, summaries...), err
}

// readSamples returns the newest samples after a time, newest first. A malformed row becomes a gap.
func (m *Monitor) readSamples(ctx context.Context, tier int, after time.Time, limit int) ([]timeseries.Sample, error) {
	rows, err := m.db.Samples.List(ctx, opsdb.SampleSet{Table: m.cfg.Table, Tier: tier}, after, limit)
	if err != nil {
		return nil, fmt.Errorf("read the samples: %w", err)
	}
	samples := make([]timeseries.Sample, 0, len(rows))
	for _, row := range rows {
		s := timeseries.Sample{Recorder: row.Recorder, End: row.End}
		if json.Unmarshal(row.Measurements, &s) == nil && s.Span > 0 {
			samples = append(samples, s)
		}
	}
	maskSamples(ctx, samples)
	return samples, nil
}

// latestSamples returns nothing if the table of samples does not exist.
func (m *Monitor) latestSamples(ctx context.Context) ([]timeseries.Sample, error) {
	if err := m.audit.Ready(ctx); errors.Is(err, ErrNoOpsTables) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return m.readSamples(ctx, detailTier, time.Time{}, recentSamples)
}

func newSeriesPoint(at time.Time, cells map[string]*timeseries.Cell, destination string) SeriesPoint {
	p := SeriesPoint{Time: at}
	var latency timeseries.Histogram
	sum := func(a, b float64) float64 { return a + b }
	inRateKnown := true
	for name, c := range cells {
		if destination != "" && name != destination {
			continue
		}
		latency.Add(c.Latency)
		inRateKnown = inRateKnown && c.InRate() != nil
		p.InRate = combineMeasured(sum, p.InRate, c.InRate())
		p.OutRate = combineMeasured(sum, p.OutRate, c.OutRate())
		p.Published = combineMeasured(sum, p.Published, new(float64(c.Published)))
		p.Failed = combineMeasured(sum, p.Failed, new(float64(c.Failed)))
		p.Retried = combineMeasured(sum, p.Retried, new(float64(c.Retried)))
		p.SLASeconds = combineMeasured(math.Min, p.SLASeconds, new(cmp.Or(c.SLAs[""], DefaultMaxAge).Seconds()))
		if c.Backlog != nil {
			p.Pending = combineMeasured(sum, p.Pending, new(float64(c.Backlog.Events)))
			p.OldestSeconds = combineMeasured(math.Max, p.OldestSeconds, new(c.Backlog.Oldest.Seconds()))
		}
	}
	if !inRateKnown {
		p.InRate = nil
	}
	p.P50Seconds, p.P95Seconds, p.P99Seconds = latency.Quantile(.5), latency.Quantile(.95), latency.Quantile(.99)
	return p
}

// combineMeasured applies f to two values. If one is nil, it returns the other.
func combineMeasured(f func(a, b float64) float64, a, b *float64) *float64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return new(f(*a, *b))
}

// Breakers returns the circuit breakers of the running relays, as of their latest
// samples. The report is empty without the ops tables.
func (m *Monitor) Breakers(ctx context.Context) (BreakerReport, error) {
	report := BreakerReport{Destinations: []BreakerState{}}
	samples, err := m.latestSamples(ctx)
	if len(samples) == 0 {
		return report, err
	}
	now, err := m.db.Clock(ctx)
	if err != nil {
		return report, fmt.Errorf("read the samples: %w", err)
	}
	states := map[string]*BreakerState{}
	for _, s := range timeseries.Live(samples, now) {
		for name, measured := range s.Destinations {
			if states[name] == nil {
				states[name] = &BreakerState{Destination: name, State: relay.CircuitClosed.String()}
			}
			states[name].addRelay(measured.Breaker, max(0, now.Sub(s.End)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		report.Destinations = append(report.Destinations, *states[name])
	}
	return report, nil
}

func (s *BreakerState) addRelay(b timeseries.Breaker, sampleAge time.Duration) {
	s.Relays++
	if s.Open == 0 {
		s.State = cmp.Or(b.State, s.State)
	}
	if b.State != relay.CircuitOpen.String() {
		return
	}
	s.Open++
	if down := (b.Down + sampleAge).Seconds(); down >= s.DownSeconds {
		s.DownSeconds, s.Error = down, b.Error
	}
}
