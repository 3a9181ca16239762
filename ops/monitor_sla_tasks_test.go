package ops

import (
	"maps"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
)

func TestTaskSLAsOfSeveralProcesses(t *testing.T) {
	now := time.Now()
	sample := func(recorder int64, age, ttl time.Duration, limits slaLimits) timeseries.Sample {
		return timeseries.Sample{Recorder: recorder, End: now.Add(-age), TTL: ttl, Destinations: map[string]timeseries.Measurement{"mail": {SLAs: limits}}}
	}
	ai, imports := slaLimits{"": time.Second, "AI": time.Second}, slaLimits{"": time.Hour, "Import": time.Hour}
	for name, c := range map[string]struct {
		configured slaLimits
		samples    []timeseries.Sample
		want       slaLimits
	}{
		"each has one": {ai, []timeseries.Sample{sample(1, 0, time.Minute, imports)}, slaLimits{"": time.Hour, "AI": time.Second, "Import": time.Hour}},
		"one has none": {nil, []timeseries.Sample{sample(1, 0, time.Minute, nil), sample(2, time.Second, time.Minute, ai)}, slaLimits{"AI": time.Second}},
		"all types":    {slaLimits{"": time.Hour}, []timeseries.Sample{sample(1, 0, time.Minute, nil)}, slaLimits{"": time.Hour}},
		"changed":      {slaLimits{"": time.Hour, "AI": time.Hour}, []timeseries.Sample{sample(1, 0, time.Minute, ai)}, slaLimits{"": time.Hour, "AI": time.Hour}},
		"all stopped":  {nil, []timeseries.Sample{sample(1, time.Hour, 0, ai)}, ai},
		"removed": {nil, []timeseries.Sample{sample(2, 0, time.Minute, nil), sample(1, time.Second, 0, ai), sample(1, 2*time.Second, time.Minute, ai)},
			slaLimits{}},
	} {
		if got := combineTaskSLAs(c.configured, c.samples); !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
