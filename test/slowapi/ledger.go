package slowapi

import "time"

// ledger has the calls that a provider has received.
type ledger struct {
	paid     map[string]int // by site
	polls    int
	delayed  int // since Provider.closeGate
	refusals refusals
}

// refusal is a refused call, whose caller must not call again before until.
type refusal struct{ at, until time.Time }

// refusals are in order of time.
type refusals []refusal

func (all refusals) span() time.Duration {
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].at.Sub(all[0].at)
}

// mostPerHold returns the largest number of refusals whose waits overlap. If each slot waits as
// requested, that is at most the number of slots, however slow the machine is.
func (all refusals) mostPerHold() (most int) {
	for i, latest := range all {
		overlapping := 1
		for _, earlier := range all[:i] {
			if earlier.until.After(latest.at) {
				overlapping++
			}
		}
		most = max(most, overlapping)
	}
	return most
}
