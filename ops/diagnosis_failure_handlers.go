package ops

import (
	"fmt"
	"slices"
	"strings"
)

// missingFailureHandlers reports each type that has a failure handler in some processes, and runs without one in others.
func (s settingsInUse) missingFailureHandlers() (findings []Finding) {
	for _, with := range s.all {
		if !with.OnFailed || slices.ContainsFunc(findings, func(f Finding) bool { return f.Type == with.Type }) {
			continue
		}
		var lacking []string
		workers := s.of("", with.Type)
		for _, w := range workers {
			if !slices.ContainsFunc(workers, func(o processSettings) bool { return o.OnFailed && o.process == w.process }) {
				lacking = append(lacking, w.process)
			}
		}
		if slices.Sort(lacking); len(lacking) > 0 {
			names := strings.Join(slices.Compact(lacking), ", ")
			findings = append(findings, Finding{Code: "failure-handler-missing", Type: with.Type, Relay: names,
				Message: fmt.Sprintf("type %s has on_failed in %s, but not in %s; a task that fails there gets no failure task", with.Type, with.process, names),
				Fix:     "unless a deployment is in progress, upgrade these workers and give them the failure handler"})
		}
	}
	return findings
}
