package ops

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
)

// combineTaskSLAs returns the SLAs of a task table, whose processes can each run other workers and types.
// samples has the newest first.
//
// The SLA of a type is the configured one, or else the newest that a running process has recorded.
// The remaining types have the SLA of a worker for all types, if there is one. Otherwise they have the
// default if some process needs it for its own types, and else the longest SLA.
func combineTaskSLAs(configured slaLimits, samples []timeseries.Sample) slaLimits {
	sources := recordedTaskSLAs(samples)
	if len(configured) > 0 {
		sources = append([]slaLimits{configured}, sources...)
	}
	combined := slaLimits{}
	var ofAllTypes, longest time.Duration
	var needsDefault bool
	for _, limits := range sources {
		for taskType, maxAge := range limits {
			combined[taskType] = cmp.Or(combined[taskType], maxAge)
		}
		if len(limits) == 1 {
			ofAllTypes = cmp.Or(ofAllTypes, limits[""])
		}
		longest = max(longest, limits[""])
		needsDefault = needsDefault || limits[""] == 0
	}
	switch {
	case ofAllTypes > 0:
		combined[""] = ofAllTypes
	case needsDefault:
		delete(combined, "")
	case longest > 0:
		combined[""] = longest
	}
	return combined
}

// recordedTaskSLAs returns the SLAs of each process that was running when the newest sample was written,
// newest first. The element of a process without SLAs is nil.
func recordedTaskSLAs(samples []timeseries.Sample) (recorded []slaLimits) {
	seen := map[int64]bool{}
	for _, s := range samples {
		if !seen[s.Recorder] && !s.End.Add(s.TTL).Before(samples[0].End) {
			for _, measured := range s.Destinations {
				recorded = append(recorded, measured.SLAs)
			}
		}
		seen[s.Recorder] = true
	}
	return recorded
}
