package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/outrider-dev/outrider/ops"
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

func viewMonitor(o ops.Overview) monitorView {
	return monitorView{
		SLA: o.SLA.Ages, Breakers: o.Breakers.Destinations, Pauses: o.Pauses, Capture: o.Status.Capture,
		causesView: viewCauses(o.Causes, "", o.CausesErr), Processes: o.Status.Processes, stopped: stoppedOperations(o.Operations),
	}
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
func commandForFailed(d ops.DestinationStatus) string {
	if d.Failed.N == 1 {
		return "outrider list --state failed"
	}
	return "outrider failures"
}

// commandForDelay returns the command that ends or investigates a delay, or "" if there is no delay.
func commandForDelay(s ops.SourceStatus, v monitorView, captured bool) string {
	switch {
	case slices.ContainsFunc(s.Destinations, func(d ops.DestinationStatus) bool { return d.Stuck.N > 0 }):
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
			oldest = "oldest event at most " + age(duration(s.AgeSeconds))
		} else if s.AgeSeconds > 0 {
			oldest = "oldest event " + age(duration(s.AgeSeconds))
		}
		fmt.Fprintf(w, "%s: SLA of %s %s; %s\n", subject, age(duration(s.MaxAgeSeconds)), verdict, oldest)
	}
	for _, b := range v.Breakers {
		if b.Open > 0 {
			fmt.Fprintf(w, "%s: circuit breaker open for %s in %d of %s: %s\n",
				line(b.Destination, 80), age(duration(b.DownSeconds)), b.Open, plural(b.Relays, "relay", "relays"), line(b.Error, 300))
		}
	}
}
