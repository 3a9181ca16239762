package pgstore

// blockedKey is a key that has its own position instead of that of its lease. Either its first
// undelivered event, the head, is failed, waiting or slow, or the key exceeded its share of a claim.
// The events after the head are its successors, and Due claims drain them.
type blockedKey struct {
	key  string
	lane int
	head int64 // 0 if the key can be drained

	// base, target and at are as in position.
	base        snapshot
	target      *snapshot
	at          int64
	targetSaved bool  // the database has target
	low         int64 // the lowest ID that the lease has skipped up to target, or 0
	next        int64 // the same after target
	caughtUp    bool  // the last read found no more successors up to the lease's position

	claimed   int // the number of claimed successors
	suspects  int // the number of successors that were in flight at a crash
	batchSize int // of their crash-recovery batches
	starts    int // crashes while the first of them was sent in isolation

	blockedIn int64 // the number of the Fresh claim in which the key became blocked
	waitsFor  int64 // the number of the last Fresh claim that can have records of the key
}

func (k *blockedKey) hasHead() bool { return k.head != 0 }

// dropHead moves the key past its head.
func (k *blockedKey) dropHead() { k.head, k.at = 0, k.head }

// skip records that the lease has advanced past a successor.
func (k *blockedKey) skip(id int64) { k.next = lowest(k.next, id) }

func (k *blockedKey) lowestSkipped() int64 { return lowest(k.low, k.next) }

// follows reports whether an event of a Fresh claim is a successor, which the key reads itself.
func (k *blockedKey) follows(f *freshClaim, id int64) bool {
	return k.blockedIn < f.number || k.blockedIn == f.number && k.at < id
}

// successorsAfter returns the ID after which the key's next window begins, given the lease's settled
// position. ok is false if no successor is known.
func (k *blockedKey) successorsAfter(done position) (id int64, ok bool) {
	switch {
	case done.target == nil:
		return k.next - 1, k.next != 0
	case done.at == 0:
		return 0, false // the lease has not yet seen the lowest IDs of its window
	case k.next != 0:
		return min(k.next-1, done.at), true
	}
	return done.at, true
}

// behind reports whether successors remain between the key's base and the lease's settled position.
func (k *blockedKey) behind(done position) bool {
	_, ok := k.successorsAfter(done)
	return ok && done.end().text != k.base.text
}

// openWindow gives the key a target unless it has one. It reports false if there is nothing to read.
func (k *blockedKey) openWindow(done position) bool {
	if k.target != nil {
		return true
	}
	to := done.end()
	from, ok := k.successorsAfter(done)
	switch {
	case to.text == k.base.text:
		k.caughtUp = done.target == nil
	case ok:
		k.target, k.targetSaved, k.at, k.low, k.next, k.caughtUp = &to, false, from, k.next, 0, false
	case done.target == nil:
		k.base, k.caughtUp = to, true
	}
	return k.target != nil
}

// closeWindow advances the key to its target.
func (k *blockedKey) closeWindow() { k.base, k.target, k.at, k.caughtUp = *k.target, nil, 0, true }

// drained reports whether the key waits only for its lease.
func (k *blockedKey) drained(done position) bool {
	return !k.hasHead() && k.claimed == 0 && k.target == nil && !k.behind(done)
}

// lowest returns the lower of two IDs, of which 0 means none.
func lowest(a, b int64) int64 {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}
