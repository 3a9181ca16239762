package relay

import "time"

// alarm is the earliest time at which a worker must run again without being signaled.
// Like every point in time in this package, it is a value of Relay.now, and 0 means none.
type alarm struct{ at time.Duration }

// set moves the alarm to t if that is earlier. It ignores 0, so the deadline that a
// component returns can be passed unchecked.
func (a *alarm) set(t time.Duration) {
	if t != 0 && (a.at == 0 || t < a.at) {
		a.at = t
	}
}
