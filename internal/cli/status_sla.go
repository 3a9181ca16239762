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
	Reasons   []ops.Finding `json:"reasons,omitempty"`
}

func viewMonitor(o ops.Overview) monitorView {
	return monitorView{
		SLA: o.SLA.Ages, Breakers: o.Breakers.Destinations, Pauses: o.Pauses, Capture: o.Status.Capture,
		causesView: viewCauses(o.Causes, "", o.CausesErr), Processes: o.Status.Processes,
	}
}

// write omits the default SLA unless it is breached.
func (v monitorView) write(w io.Writer, destinations []ops.DestinationStatus) {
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
		if !s.Breached && slices.ContainsFunc(destinations, func(d ops.DestinationStatus) bool { return d.Name == s.Destination && d.Failed.N+d.Scheduled.N > 0 }) {
			oldest += " (FAILED and scheduled rows do not count)"
		}
		fmt.Fprintf(w, "%s: SLA of %s %s; %s\n", subject, age(duration(s.MaxAgeSeconds)), verdict, oldest)
	}
}
