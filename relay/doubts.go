package relay

import "time"

// doubts marks the waiting events that probably fail, although they were never sent. A backlog of
// those would otherwise open the breaker again after each success. The zero value has no marks.
type doubts struct {
	rows  map[string]bool
	until time.Time // events created by then are doubtful

	delivered time.Time // the creation time of the latest successful probe
	failures  int       // first attempts of older events that have failed since then
}

// probeDelivered takes the creation time of a successful probe.
func (d *doubts) probeDelivered(created time.Time) { d.delivered, d.failures = created, 0 }

// failed takes the creation time of an event that has failed. A failed probe makes all older events
// doubtful. So does a successful one, if several of the events before it then fail.
func (d *doubts) failed(created time.Time, probe bool) {
	switch {
	case !created.After(d.until):
	case probe:
		d.until = created
	case created.Before(d.delivered):
		d.failures++
		if d.failures >= partialOutageEvidence {
			d.until = d.delivered
		}
	}
}

// mark takes the records that wait for a probe. It omits busy keys, for which a mistake would delay many events.
func (d *doubts) mark(waiting []recordRef) {
	if d.rows == nil {
		d.rows = map[string]bool{}
	}
	for _, ref := range waiting {
		if ref.successors > 0 || ref.newest.IsZero() || ref.newest.After(d.until) {
			delete(d.rows, ref.record().Row)
		} else if len(d.rows) < maxHistory {
			d.rows[ref.record().Row] = true
		}
	}
}
