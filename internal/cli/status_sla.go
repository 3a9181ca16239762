package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/daemon"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// monitorView is the part of a source's status that the store does not provide.
type monitorView struct {
	SLA      []ops.SLAAge           `json:"sla,omitempty"`
	Breakers []ops.BreakerState     `json:"breakers,omitempty"`
	Pauses   []ops.DestinationPause `json:"pauses,omitempty"`
	Capture  *ops.CaptureStatus     `json:"capture,omitempty"`
	causesView
	Processes []ops.Process `json:"processes,omitempty"`
	stopped   []ops.Operation
}

type monitor interface {
	causeReader
	SLA(context.Context) (ops.SLAReport, error)
	Breakers(context.Context) (ops.BreakerReport, error)
	PausedDestinations(context.Context) ([]ops.DestinationPause, error)
	Processes(context.Context) ([]ops.Process, error)
	Capture(context.Context) (*ops.CaptureStatus, error)
	ListOperations(context.Context, ops.ListOperationsRequest) (ops.OperationPage, error)
}

// localMonitor reuses a status that the command has already read.
type localMonitor struct {
	*ops.Service
	status store.Status
}

func (m localMonitor) SLA(ctx context.Context) (ops.SLAReport, error) { return m.SLAOf(ctx, m.status) }

func (m localMonitor) Causes(ctx context.Context, r ops.CausesRequest) (ops.CauseReport, error) {
	return m.CausesOf(ctx, m.status, r)
}

// viewMonitor returns an empty view for a store that cannot be searched by age.
func viewMonitor(ctx context.Context, a *app, src config.Source, i store.Inspector, s store.Status) (monitorView, error) {
	switch source := i.(type) {
	case monitor:
		return readMonitor(ctx, source)
	case interface {
		store.Store
		store.Scanner
	}:
		service, err := daemon.NewService(a.config, src, source, a.logger(config.Log{Level: "warn"}))
		if err != nil {
			return monitorView{}, err
		}
		defer service.Config().DB.Close() // the caller closes the store
		return readMonitor(ctx, localMonitor{service.Service, s})
	}
	return monitorView{}, nil
}

func readMonitor(ctx context.Context, m monitor) (monitorView, error) {
	report, slaErr := m.SLA(ctx)
	breakers, breakersErr := m.Breakers(ctx)
	pauses, pausesErr := m.PausedDestinations(ctx)
	captured, captureErr := m.Capture(ctx)
	processes, _ := m.Processes(ctx) // without the reports, their versions are shown as not recorded
	view := monitorView{report.Ages, breakers.Destinations, pauses, captured, readCauses(ctx, m, ""), processes, readStoppedOperations(ctx, m)}
	return view, errors.Join(slaErr, breakersErr, pausesErr, captureErr)
}

// commandForCause returns the command that addresses the reason why delivery stops now, or "".
func commandForCause(v monitorView) string {
	switch {
	case slices.ContainsFunc(v.Breakers, func(b ops.BreakerState) bool { return b.Open > 0 }):
		return "outrider doctor"
	case len(v.Pauses) > 0:
		return "outrider resume " + quote(printable(v.Pauses[0].Destination))
	case len(v.Causes) > 0:
		return "outrider failures"
	case len(v.Unknown) > 0:
		return "outrider doctor"
	case len(v.stopped) > 0: // it also prevents another redrive
		return "outrider ops show " + v.stopped[0].ID
	}
	return ""
}

// commandForFailed leads to retry for a single FAILED event, and to a redrive by cause for several.
func commandForFailed(d store.DestinationStatus) string {
	if d.Failed.N == 1 {
		return "outrider list --state failed"
	}
	return "outrider failures"
}

// commandForDelay returns the command that ends or investigates a delay, or "" if there is no delay.
func commandForDelay(s store.Status, v monitorView, captured bool) string {
	switch {
	case slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool { return d.Stuck.N > 0 }):
		return "outrider list --state publishing"
	case slices.ContainsFunc(v.SLA, func(a ops.SLAAge) bool { return a.Breached }), len(v.captureWarnings(captured, "")) > 0:
		return "outrider doctor"
	}
	return ""
}

// write omits closed breakers, and the default SLA unless it is breached.
func (v monitorView) write(w io.Writer) {
	writeVersions(w, v.Processes)
	writeCapture(w, v.Capture)
	duration := func(seconds float64) string { return age(time.Duration(seconds * float64(time.Second))) }
	for _, s := range v.SLA {
		if s.Default && !s.Breached {
			continue
		}
		subject, verdict, oldest := line(s.Destination, 80), "met", "no event is waiting"
		if s.Type != "" {
			subject += ", type " + line(s.Type, 80)
		}
		if s.Breached {
			verdict = "BREACHED"
		}
		if s.Estimate {
			oldest = "oldest event at most " + duration(s.AgeSeconds)
		} else if s.AgeSeconds > 0 {
			oldest = "oldest event " + duration(s.AgeSeconds)
		}
		fmt.Fprintf(w, "%s: SLA of %s %s; %s\n", subject, duration(s.MaxAgeSeconds), verdict, oldest)
	}
	for _, b := range v.Breakers {
		if b.Open > 0 {
			fmt.Fprintf(w, "%s: circuit breaker open for %s in %d of %s: %s\n",
				line(b.Destination, 80), duration(b.DownSeconds), b.Open, plural(b.Relays, "relay", "relays"), line(b.Error, 300))
		}
	}
}
