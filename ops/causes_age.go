package ops

import (
	"fmt"
	"slices"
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
		if r.predatesOldRows(s, d) {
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

// predatesOldRows reports whether the rows in a sample were much too young to be the oldest ones now.
func (r *processReports) predatesOldRows(s timeseries.Sample, d store.DestinationStatus) bool {
	backlog := s.Destinations[d.Name].Backlog
	return backlog != nil && backlog.Oldest+r.now.Sub(s.End) < d.OldestPending/2
}

// withAgeFinding adds a finding to limits if rows were old when they appeared. It precedes them,
// and so replaces them as the cause, unless the rows have also failed or waited since.
// clockAdvice is store.Status.ClockAdvice.
func (c *causeCollector) withAgeFinding(limits []Finding, processes *processReports, clockAdvice string) []Finding {
	d := c.backlog
	if clockAdvice == "" {
		return limits
	}
	if len(c.causes) == 0 && processes.oldOnArrival(d) {
		return slices.Insert(limits, 0, c.ageFinding(d.OldestPending, clockAdvice))
	}
	for _, s := range processes.history {
		if age := d.OldestPending - processes.now.Sub(s.End); age >= minMisreadAge && processes.predatesOldRows(s, d) {
			return append(limits, c.ageFinding(age, clockAdvice))
		}
	}
	return limits
}

// ageFinding has the code cause-unknown, because an import looks the same as a wrong zone.
func (c *causeCollector) ageFinding(age time.Duration, clockAdvice string) Finding {
	name := c.backlog.Name
	subject := "events for " + name
	if c.tasks {
		subject = "tasks"
	}
	return Finding{Code: "cause-unknown", Destination: name,
		Message: fmt.Sprintf("%s are already about %v old when they appear", subject, age.Round(time.Minute))}.
		remedy("unless old rows were imported or sent again, the time zone may be wrong: "+clockAdvice+"; to see their times", listUndelivered(name))
}
