package relay

import "time"

// doubts marks the waiting events that probably fail, although they were never sent. A backlog of
// those would otherwise open the breaker again after each success. The zero value has no marks.
type doubts struct {
	rows  map[string]bool
	until time.Time          // events created by then can be doubtful
	types map[eventType]bool // the types that have failed; no others are doubtful

	delivered time.Time // the creation time of the latest successful probe
	failures  int       // first attempts of older events that have failed since then
}

// probeDelivered takes the creation time of a successful probe.
func (d *doubts) probeDelivered(created time.Time) { d.delivered, d.failures = created, 0 }

// failed takes an event that has failed. A failed probe makes the older events doubtful. So does
// a successful one, if several of the events before it then fail.
func (d *doubts) failed(t eventType, created time.Time, probe bool) {
	if d.types == nil {
		d.types = map[eventType]bool{}
	}
	if !d.typeFailed(t) {
		d.types[t] = true
	}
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

// typeFailed reports whether an event of a type has failed. It assumes so if there are too many types.
func (d *doubts) typeFailed(t eventType) bool { return d.types[t] || len(d.types) >= maxProbeTypes }

// mark takes the records that wait for a probe. It omits busy keys, for which a mistake would delay many events.
func (d *doubts) mark(waiting []recordRef) {
	if d.rows == nil {
		d.rows = map[string]bool{}
	}
	for _, ref := range waiting {
		if ref.successors > 0 || ref.newest.IsZero() || ref.newest.After(d.until) || !d.typeFailed(typeOf(ref.record())) {
			delete(d.rows, ref.record().Row)
		} else if len(d.rows) < maxHistory {
			d.rows[ref.record().Row] = true
		}
	}
}
