//go:build linux

package chaos_test

import (
	"maps"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider/store"
)

// inFlight counts the unsettled events of the leases that one session still holds. Only those count
// toward the relay's limit, because it abandons the claims of a lost lease without settling them.
type inFlight struct {
	mu      sync.Mutex
	byLease map[leaseTerm]int
}

type leaseTerm struct{ id, epoch int64 }

// add changes the count of a lease, and returns the total.
func (f *inFlight) add(l store.Lease, events int) (total int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	term := leaseTerm{l.ID, l.Epoch}
	f.byLease[term] = max(0, f.byLease[term]+events) // a commit can return after the loss was reported
	for _, n := range f.byLease {
		total += n
	}
	return total
}

func (f *inFlight) lose(leases ...int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byLease, func(term leaseTerm, _ int) bool { return slices.Contains(leases, term.id) })
}
