package storekit

import (
	"sync"

	"github.com/outrider-dev/outrider/store"
)

// Registry holds a session's state, of type L, for each lease that it owns. A lease is
// identified by its ID and epoch, so a call with an earlier epoch neither finds nor removes
// a lease that was acquired again. The zero value is empty. It is safe for concurrent use.
type Registry[L any] struct {
	mu     sync.Mutex
	leases map[int64]registered[L]
}

type registered[L any] struct {
	epoch int64
	state *L
}

// Put registers the state of l, and replaces that of any other epoch.
func (r *Registry[L]) Put(l store.Lease, state *L) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leases == nil {
		r.leases = map[int64]registered[L]{}
	}
	r.leases[l.ID] = registered[L]{l.Epoch, state}
}

// Get returns the state of l, or nil if the session does not own it.
func (r *Registry[L]) Get(l store.Lease) *L {
	r.mu.Lock()
	defer r.mu.Unlock()
	if entry := r.leases[l.ID]; entry.epoch == l.Epoch {
		return entry.state
	}
	return nil
}

// Drop removes l.
func (r *Registry[L]) Drop(l store.Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leases[l.ID].epoch == l.Epoch {
		delete(r.leases, l.ID)
	}
}

// DropLost removes those of leases that the session no longer owns, and returns their IDs.
// owned maps the ID of each lease that it owns in the database to the epoch.
func (r *Registry[L]) DropLost(leases []store.Lease, owned map[int64]int64) (lost []int64) {
	for _, l := range leases {
		if owned[l.ID] != l.Epoch {
			lost = append(lost, l.ID)
			r.Drop(l)
		}
	}
	return lost
}

// Clear removes all leases.
func (r *Registry[L]) Clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.leases)
}

// All returns the state of every lease, in no particular order.
func (r *Registry[L]) All() []*L {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*L, 0, len(r.leases))
	for _, entry := range r.leases {
		all = append(all, entry.state)
	}
	return all
}

// Epochs maps the ID of every lease to its epoch.
func (r *Registry[L]) Epochs() map[int64]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	epochs := make(map[int64]int64, len(r.leases))
	for id, entry := range r.leases {
		epochs[id] = entry.epoch
	}
	return epochs
}
