package ops

import (
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/store"
)

// minMisreadAge is less than the usual error of a wrong time zone, but more than a short backlog causes.
const minMisreadAge = 25 * time.Minute

// oldOnArrival reports whether the age of a destination's rows cannot result from waiting. Either
// the last sample had no such old row, or the whole backlog was replaced during it by equally old rows.
func (r *processReports) oldOnArrival(d store.DestinationStatus) bool {
	if d.OldestPending < minMisreadAge {
		return false
	}
	var published, growth int64
	var latency timeseries.Histogram
	for _, s := range r.samples {
		m := s.Destinations[d.Name]
		if m.Backlog != nil && m.Backlog.Oldest+r.now.Sub(s.End) < d.OldestPending/2 {
			return true
		}
		if m.Growth != nil { // all processes observe the same backlog
			published, growth = published+m.Published, min(growth, *m.Growth)
			latency.Add(m.Latency)
		}
	}
	median := latency.Quantile(0.5)
	return median != nil && *median > d.OldestPending.Seconds()/2 && published+growth > undeliveredEvents(d)
}

// ageFindings reports rows that are old when they appear. An import looks the same as a wrong
// zone, so the cause is unknown. clockAdvice is store.Status.ClockAdvice.
func (c *causeCollector) ageFindings(processes *processReports, clockAdvice string) []Finding {
	d := c.backlog
	if clockAdvice == "" || !processes.oldOnArrival(d) {
		return nil
	}
	subject := "events for " + d.Name
	if c.tasks {
		subject = "tasks"
	}
	return []Finding{Finding{Code: "cause-unknown", Destination: d.Name,
		Message: fmt.Sprintf("%s are already about %v old when they appear", subject, d.OldestPending.Round(time.Minute))}.
		remedy("unless old rows were imported or sent again, the time zone may be wrong: "+clockAdvice+"; to see their times", listUndelivered(d.Name))}
}
