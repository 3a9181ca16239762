package logstore

import (
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// page is what a claim covers: the rows with From < id <= To. These bounds are
// committed before it is sent, so that who comes after a crash reads the same
// rows. Its JSON form is kept in outbox_leases.open.
type page struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	Page int64 `json:"page"`
	storekit.Recovery
}

// hand lists the unsettled pages of a lease.
type hand = storekit.Unsettled[page]

// heldKey is a key that does not move with its lease: because its head failed,
// waits or is slow, or because it has more than its share. It has a position
// of its own.
type heldKey struct {
	key  string
	lane int
	head int64 // its exception; 0: free, to be drained
	at   int64 // its successors are done up to here
	last int64 // and there may be some that were passed over up to here

	inHand   int   // successors in hand
	inHandTo int64 // the last of them
	page     int64 // of their sequences
	// After a death: up to where they were in hand, how many of them go
	// together, and how often the first was alone.
	again    int64
	together int
	starts   int

	// born is the number of the claim at which the key was held back; wait is
	// that of the last claim that may have records of the key in hand: the key
	// is drained once that one is settled.
	born, wait int64
	loaded     bool  // it was held back before the lease was acquired
	borrowed   bool  // and the database does not know yet
	parked     bool  // exceptions may wait for its head to be out of the way
	served     int64 // when it was last part of a Due claim
}

// left reports whether something of the key that was passed over is left to be
// read. What lies beyond where the lease stands is the lease's to read: it had
// come there in a claim that was forgotten. Called with mu held.
func (k *heldKey) left(l *lease) bool { return k.at < k.last && k.at < max(l.read, k.again) }

// drained reports whether the key waits for the lease alone. Called with mu held.
func (k *heldKey) drained(l *lease) bool { return k.head == 0 && k.inHand == 0 && !k.left(l) }

// ready reports whether nothing is in hand that may hold records of the key.
// Called with mu held.
func (k *heldKey) ready(l *lease) bool {
	return k.inHand == 0 && (len(l.open) == 0 || l.open[0].no > k.wait)
}

// unknown are the held keys that the database does not know and has to as soon as
// it says that the lease stands at an id: that the lease has passed over some of
// theirs is written nowhere else. Called with mu held.
func (l *lease) unknown(done int64) []*heldKey {
	var out []*heldKey
	for key := range l.borrowed {
		switch k := l.held[key]; {
		case k == nil || !k.borrowed:
			delete(l.borrowed, key)
		case k.at < done:
			out = append(out, k)
		}
	}
	return out
}

// copies are keys to be written while others may change.
func copies(keys []*heldKey) []heldKey {
	out := make([]heldKey, len(keys))
	for i, k := range keys {
		out[i] = *k
	}
	return out
}

// mask is the lanes as SQLite keeps them.
func mask(s store.LaneSet) int64 { return int64(s) }
