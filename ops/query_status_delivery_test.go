package ops

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/store"
)

func TestLastDeliveryIsUnknownUnlessAllRelaysReportIt(t *testing.T) {
	t.Parallel()
	now := time.Now()
	last := now.Add(-11 * time.Hour)
	var quiet timeseries.Sample
	quiet.Append(timeseries.Sample{Recorder: 1, End: now, TTL: time.Minute, TracksDeliveries: true,
		Destinations: map[string]timeseries.Measurement{"main": {LastDelivery: last}}})
	older := func(end time.Time) timeseries.Sample {
		return timeseries.Sample{Recorder: 2, End: end, TTL: time.Minute, Destinations: map[string]timeseries.Measurement{"main": {}}}
	}
	for name, c := range map[string]struct {
		other  timeseries.Sample
		leases []store.LeaseStatus
		want   time.Time
	}{
		"a quiet relay":                  {want: last},
		"beside an earlier release":      {other: older(now)},
		"which has stopped since":        {other: older(now.Add(-time.Hour))},
		"which had stopped before":       {other: older(last.Add(-time.Hour)), want: last},
		"beside a relay without samples": {leases: []store.LeaseStatus{{Owner: "a", Expires: time.Hour}, {Owner: "b", Expires: time.Hour}}},
	} {
		history := []timeseries.Sample{quiet, c.other}
		r := processReports{history: history, samples: timeseries.Live(history, now)}
		if got := r.lastDelivery(store.DestinationStatus{Name: "main", Leases: c.leases}); !got.Equal(c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
