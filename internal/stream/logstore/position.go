package logstore

import "github.com/outrider-dev/outrider/internal/storekit"

// eventRef identifies an event by its row ID and its position, which are equal on SQLite.
type eventRef struct{ id, pos int64 }

func positionsOf(events []eventRef) []int64 {
	positions := make([]int64, len(events))
	for i, e := range events {
		positions[i] = e.pos
	}
	return positions
}

// page is the range of a Fresh claim: the positions in (From, To]. It is committed before the
// claim is sent, so that the next owner reads the same events after a crash. Recovery.One is a
// position too. The JSON form is stored data.
type page struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	Page int64 `json:"page"`
	storekit.Recovery
}

// unsettled is the content of the column open of a lease.
type unsettled = storekit.Unsettled[page]

// noneUnsettled is the JSON form of an empty unsettled.
const noneUnsettled = `{"open":[]}`

// blockedKey is a key that has its own position instead of that of its lease. Either its first
// undelivered event, the head, is failed, waiting or slow, or the key exceeded its share of a claim.
// The events after the head are its successors, and Due claims drain them.
type blockedKey struct {
	key  string
	lane int
	head eventRef // zero if the key can be drained
	at   int64    // the position up to which successors are settled
	last int64    // the position up to which the lease may have skipped successors

	claimed   int   // the number of claimed successors
	claimedTo int64 // the position at which their claim ends
	page      int64 // of their sequences

	redeliverTo int64 // the position up to which successors were in flight at a crash
	batchSize   int   // of their crash-recovery batches
	starts      int   // crashes while the first of them was sent in isolation

	blockedIn int64 // the number of the Fresh claim in which the key became blocked
	waitsFor  int64 // the number of the last Fresh claim that can have records of the key
	inherited bool  // it was blocked before the lease was acquired
	unsaved   bool  // the database does not have it yet
	suspended bool  // other delivery state rows of the key may wait for the head
	served    int64 // the time of its last Due claim
}

func (k *blockedKey) hasHead() bool { return k.head.id != 0 }

// dropHead moves the key past its head.
func (k *blockedKey) dropHead() { k.head, k.at = eventRef{}, max(k.at, k.head.pos) }

// endRedelivery resets the crash-recovery state once the key has passed its range.
func (k *blockedKey) endRedelivery() {
	if k.at >= k.redeliverTo {
		k.redeliverTo, k.batchSize = 0, 0
	}
}

// behind reports whether skipped successors remain to be read. Those beyond the lease's read
// position were skipped by a forgotten claim, and the lease reads them again. The caller holds mu.
func (k *blockedKey) behind(l *lease) bool { return k.at < k.last && k.at < max(l.read, k.redeliverTo) }

// drained reports whether the key waits only for its lease. The caller holds mu.
func (k *blockedKey) drained(l *lease) bool { return !k.hasHead() && k.claimed == 0 && !k.behind(l) }

// ready reports whether every claim that can have records of the key is settled. The caller holds mu.
func (k *blockedKey) ready(l *lease) bool {
	return k.claimed == 0 && (len(l.open) == 0 || l.open[0].number > k.waitsFor)
}

// copyKeys returns copies that can be read without holding mu.
func copyKeys(keys []*blockedKey) []blockedKey {
	copies := make([]blockedKey, len(keys))
	for i, k := range keys {
		copies[i] = *k
	}
	return copies
}
