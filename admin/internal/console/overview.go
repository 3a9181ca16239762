package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

const (
	chartPoints = 60
	// otherSourceTimeout keeps an unreachable database from delaying the overview of another.
	otherSourceTimeout = 2 * time.Second
)

type overview struct {
	Verdict      verdict
	Sources      []sourceState
	Destinations []destination
	Oldest       ops.SLAAge
	Failures     failureReport
	Current      ops.CauseReport
	Window       string
	Total        ops.SeriesPoint
	Charts       []chart
	Tasks        *taskSummary // nil unless the page concerns the events of a source with tasks
	Schedules    []ops.RecurringTask
	Batches      *ops.OpenBatches
	Queued       []ops.QueuedType
	OtherTypes   store.Count
	Holds        []ops.HeldGroup // without a Group for a whole type
}

type sourceState struct{ Name, State string }

func loadOverview(ctx context.Context, v *view) (overview, error) {
	failures, failuresErr := web.Cached(ctx, v.service, v.service.Failures, ops.FailuresRequest{Limit: 4})
	window := v.Param("window")
	if window == "" {
		window = defaultWindow(ctx, v)
	}
	series, seriesErr := readSeries(ctx, v, v.Param("destination"), window)
	o := overview{
		Sources:  sourceStates(ctx, v.Site),
		Failures: failureReport{FailureReport: failures}, Window: window, Total: series.Total, Charts: charts(series),
	}
	if v.Tasks && series.Total.Published == nil {
		o.Charts = nil // no worker has recorded samples
	}
	if v.HasTasks && !v.Tasks {
		o.Tasks = loadTaskSummary(ctx, v)
	}
	diagnosis := v.optionalDiagnosis(ctx)
	if diagnosis == nil {
		o.Verdict = verdict{"warn", "Whether anything is late is unknown.", fix{"Check the setup", "/doctor"}}
		return o, cmp.Or(failuresErr, seriesErr)
	}
	destinations, destinationsErr := destinationsOf(*diagnosis)
	o.Verdict, o.Destinations, o.Current = newVerdict(*diagnosis), destinations, diagnosis.Causes
	o.Batches = diagnosis.Status.Batches
	if o.Tasks != nil && len(destinations) == 0 && o.Verdict.Tone == "info" { // the application may have no events
		o.Verdict = verdict{Tone: "info", Text: "Only tasks are being processed: no destination for events is registered."}
	}
	for _, c := range o.Current.Causes { // the page lists them
		o.Verdict.Text = withoutError(o.Verdict.Text, c.Class, c.Error)
	}
	if o.Verdict.Tone == "good" && o.othersMayBeLate() {
		o.Verdict.Text = v.Term("Every destination", "Every task") + " of this source is within its SLA."
	}
	for _, d := range destinations {
		for _, name := range slices.Sorted(maps.Keys(d.HeldTypes)) {
			o.Holds = append(o.Holds, ops.HeldGroup{Type: name, Until: d.HeldTypes[name]})
		}
		o.Holds, o.Schedules = append(o.Holds, d.HeldGroups...), append(o.Schedules, d.Schedules...)
		o.Queued, o.OtherTypes = append(o.Queued, d.QueuedTypes...), o.OtherTypes.Add(d.OtherTypes)
		if d.SLA.AgeSeconds >= o.Oldest.AgeSeconds {
			o.Oldest = d.SLA
		}
	}
	return o, cmp.Or(destinationsErr, failuresErr, seriesErr)
}

// othersMayBeLate reports whether the page shows another table that is late, or whose state is unknown.
func (o overview) othersMayBeLate() bool {
	return o.Tasks != nil && o.Tasks.Verdict.Tone != "good" ||
		slices.ContainsFunc(o.Sources, func(s sourceState) bool { return s.State != "on_time" && s.State != "no_destinations" })
}

// taskSummary is the state of the tasks on the overview of the events.
type taskSummary struct {
	totals
	Verdict verdict
}

// loadTaskSummary returns nil if no worker has polled for tasks.
func loadTaskSummary(ctx context.Context, v *view) *taskSummary {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(otherSourceTimeout))
	defer cancel()
	var o ops.Overview
	s, err := v.Site.Service(ctx, v.Source, true)
	if err == nil {
		o, err = web.CachedFunc(ctx, s, "overview", s.Overview)
	}
	switch {
	case err != nil:
		return &taskSummary{Verdict: verdict{Tone: "neutral", Text: "Their state could not be read."}}
	case len(o.Status.Destinations) == 0:
		return nil
	}
	return &taskSummary{sumDestinations(o.Status.Destinations), newVerdict(o)}
}

func readSeries(ctx context.Context, v *view, destination, window string) (ops.Series, error) {
	length, err := time.ParseDuration(window)
	if err != nil {
		return ops.Series{}, badRequest("the window is not a duration", "use a value between 1m and 24h")
	}
	request := ops.SeriesRequest{Destination: destination, WindowSeconds: length.Seconds(), Points: chartPoints}
	series, err := web.Cached(ctx, v.service, v.service.Series, request)
	return series, withoutOpsTables(err)
}

// defaultWindow is an hour, or less if the relays have only just started to record.
func defaultWindow(ctx context.Context, v *view) string {
	hour, _ := readSeries(ctx, v, v.Param("destination"), "1h") // the caller's own read reports the error
	first := slices.IndexFunc(hour.Points, func(p point) bool { return p.Published != nil })
	switch minutes := float64(len(hour.Points)-first) * hour.StepSeconds / 60; {
	case first < 0 || minutes <= 3:
		return "1m"
	case minutes <= 15:
		return "15m"
	}
	return "1h"
}

// sourceStates reports which sources are late, if there are several.
func sourceStates(ctx context.Context, site *web.Site) []sourceState {
	names := site.SourceNames()
	if len(names) == 1 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(otherSourceTimeout))
	defer cancel()
	states := make([]sourceState, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { states[i] = sourceState{name, lateness(ctx, site, name)} })
	}
	all.Wait()
	return states
}

func lateness(ctx context.Context, site *web.Site, source string) string {
	var o ops.Overview
	s, err := openSource(ctx, site, source, false)
	if err == nil {
		o, err = web.CachedFunc(ctx, s, "overview", s.Overview)
	}
	switch capture := o.Status.Capture; {
	case errors.Is(err, context.DeadlineExceeded) && s != nil: // the diagnosis is slow
		return "unknown"
	case err != nil:
		return "unavailable"
	case o.SLA.Breached, captureIsLate(capture):
		return "late"
	case capture != nil && capture.State == "unknown", o.ReportErr != nil:
		return "unknown"
	case len(o.SLA.Ages) == 0:
		return "no_destinations"
	}
	return "on_time"
}
