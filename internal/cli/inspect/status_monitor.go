package inspect

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/internal/cli/output"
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
		subject, verdict, oldest := output.Line(s.Destination, 80), "met", "no event is waiting"
		if s.Type != "" {
			subject += ", type " + output.Line(s.Type, 80)
		}
		if s.Breached {
			verdict = "BREACHED"
		}
		if s.Estimate {
			oldest = "oldest event at most " + output.Age(output.Duration(s.AgeSeconds))
		} else if s.AgeSeconds > 0 {
			oldest = "oldest event " + output.Age(output.Duration(s.AgeSeconds))
		}
		if !s.Breached && slices.ContainsFunc(destinations, func(d ops.DestinationStatus) bool { return d.Name == s.Destination && d.Failed.N+d.Scheduled.N > 0 }) {
			oldest += " (FAILED and scheduled rows do not count)"
		}
		fmt.Fprintf(w, "%s: SLA of %s %s; %s\n", subject, output.Age(output.Duration(s.MaxAgeSeconds)), verdict, oldest)
	}
}

// writeVersions lists the running processes by version.
func writeVersions(w io.Writer, processes []ops.Process) {
	byVersion := map[string][]ops.Process{}
	for _, p := range processes {
		byVersion[p.Version] = append(byVersion[p.Version], p)
	}
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		fmt.Fprintf(w, "version %s: %s\n", cmp.Or(output.Line(version, 80), "not recorded"), output.ProcessNames(byVersion[version]))
	}
}
