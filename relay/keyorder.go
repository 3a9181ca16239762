package relay

import (
	"iter"
	"math"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// keyOrder keeps the records of a key in order after one of them fails or is slow.
// It has two ways to stop a key:
//
//   - A blocked key has a record that will wait in the store. The later records that
//     the worker has claimed return to the store too.
//   - A paused key stays claimed, but nothing of it is sent until its messages in
//     flight have results. Otherwise a new call could overtake them.
type keyOrder struct {
	sequenced bool // store.Capabilities.Sequences
	blocked   map[string]*keyBlock
	paused    map[string]*keyPause
	dirty     bool // a block was added since the last returnBlocked
}

func newKeyOrder(sequenced bool) *keyOrder {
	return &keyOrder{sequenced: sequenced, blocked: map[string]*keyBlock{}, paused: map[string]*keyPause{}}
}

// keyBlock applies to the records after head, up to the last claim that was requested
// before the store learned of the block. Later claims contain the key only if the store
// has unblocked it.
type keyBlock struct {
	head    position
	lastSeq int64     // uncommitted until the settlement of head's claim is committed
	slow    bool      // head is detached and has not failed
	prev    *keyBlock // an earlier block that still applies to some claim
}

const uncommitted = int64(math.MaxInt64)

// prune returns the chain without the blocks that end before claim oldest.
func (b *keyBlock) prune(oldest int64) *keyBlock {
	if b == nil {
		return nil
	}
	b.prev = b.prev.prune(oldest)
	if b.lastSeq < oldest {
		return b.prev
	}
	return b
}

type keyPause struct {
	since        time.Duration
	failed       bool
	firstFailure position
	inFlight     bool // scratch for resumeIdle
}

// idle reports whether no key is blocked or paused.
func (o *keyOrder) idle() bool { return len(o.blocked)+len(o.paused) == 0 }

// exempt reports whether a record has no place in its key's order, which the store
// indicates by omitting its Sequence. The store blocks nothing for such a record, so
// records that the worker returned behind it would be overtaken.
func (o *keyOrder) exempt(cl *activeClaim, i int) bool {
	return cl.claim.Kind == store.Due && o.sequenced && cl.record(i).Sequence.IsZero()
}

// block blocks a record's key behind it.
func (o *keyOrder) block(cl *activeClaim, i int) {
	key, pos := cl.record(i).Key, cl.position(i)
	if key == "" || o.exempt(cl, i) {
		return
	}
	o.dirty = true
	switch b := o.blocked[key]; {
	case b == nil || b.lastSeq != uncommitted:
		o.blocked[key] = &keyBlock{head: pos, lastSeq: uncommitted, prev: b}
	case b.head.after(pos):
		b.head, b.slow = pos, false
	}
}

// blockBehindSlow blocks the key of a detached record. It also pauses the key, because
// the sink may have later messages of it.
func (o *keyOrder) blockBehindSlow(cl *activeClaim, i int, now time.Duration) {
	o.block(cl, i)
	key := cl.record(i).Key
	if b := o.blocked[key]; b != nil && b.head == cl.position(i) {
		b.slow = true
		o.pause(key, now)
	}
}

// blockOf returns the block that applies to a record, or nil.
func (o *keyOrder) blockOf(cl *activeClaim, i int) *keyBlock {
	if len(o.blocked) == 0 || o.exempt(cl, i) {
		return nil
	}
	for b := o.blocked[cl.record(i).Key]; b != nil; b = b.prev {
		if cl.seq <= b.lastSeq && cl.position(i).after(b.head) {
			return b
		}
	}
	return nil
}

func (o *keyOrder) isBlocked(cl *activeClaim, i int) bool { return o.blockOf(cl, i) != nil }

// admit reports whether an unsent record may be sent now. It returns a blocked record to the store.
func (o *keyOrder) admit(cl *activeClaim, i int) bool {
	key := cl.record(i).Key
	if key == "" {
		return true
	}
	if o.isBlocked(cl, i) {
		cl.returnToStore(i)
		return false
	}
	return !o.isPaused(key)
}

// unblockedUnsent yields the unsent records of a claim and returns the blocked ones to the
// store. A block that the loop body adds applies to the remaining records.
func (o *keyOrder) unblockedUnsent(cl *activeClaim) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range cl.state {
			switch {
			case cl.state[i] != recUnsent:
			case o.isBlocked(cl, i):
				cl.returnToStore(i)
			case !yield(i):
				return
			}
		}
	}
}

// idleHeads is unblockedUnsent without the keys that have a message in flight, and without the
// successors of the records that the loop body leaves unsent.
func (o *keyOrder) idleHeads(cl *activeClaim, inFlight iter.Seq[string]) iter.Seq[int] {
	return func(yield func(int) bool) {
		busy := map[string]bool{}
		for key := range inFlight {
			busy[key] = key != ""
		}
		for i := range o.unblockedUnsent(cl) {
			key := cl.record(i).Key
			if busy[key] {
				continue
			}
			if !yield(i) {
				return
			}
			busy[key] = key != "" && cl.state[i] == recUnsent
		}
	}
}

// returnBlocked applies new blocks to all claims. A settlement must have every record
// behind a key's first unfinished record as Pending. That includes records that were
// resolved without being sent while an earlier message was in flight.
func (o *keyOrder) returnBlocked(claims []*activeClaim) {
	if !o.dirty {
		return
	}
	o.dirty = false
	for _, cl := range claims {
		if cl.stage >= stageSettling {
			continue
		}
		for i, s := range cl.state {
			if (s == recUnsent || s == recResolved) && o.isBlocked(cl, i) {
				cl.returnToStore(i)
			}
		}
	}
}

// committed records that the store knows the blocks of claim seq. lastSeq is the latest
// claim requested so far.
func (o *keyOrder) committed(seq, lastSeq int64) {
	for _, b := range o.blocked {
		if b.lastSeq == uncommitted && b.head.seq == seq {
			b.lastSeq = lastSeq
		}
	}
}

// expire removes the blocks that apply to no claim from oldest on.
func (o *keyOrder) expire(oldest int64) {
	for key, b := range o.blocked {
		if b = b.prune(oldest); b == nil {
			delete(o.blocked, key)
		} else {
			o.blocked[key] = b
		}
	}
}

// pause pauses a key until resumeIdle finds no message of it in flight.
func (o *keyOrder) pause(key string, now time.Duration) {
	if key != "" && !o.isPaused(key) {
		o.paused[key] = &keyPause{since: now}
	}
}

// pauseAfterFailure pauses the key of a record that was not delivered.
func (o *keyOrder) pauseAfterFailure(cl *activeClaim, i int, now time.Duration) {
	key, pos := cl.record(i).Key, cl.position(i)
	o.pause(key, now)
	if p := o.paused[key]; p != nil && (!p.failed || p.firstFailure.after(pos)) {
		p.failed, p.firstFailure = true, pos
	}
}

func (o *keyOrder) isPaused(key string) bool { return o.paused[key] != nil }

func (o *keyOrder) pausedSince(key string) (since time.Duration, paused bool) {
	if p := o.paused[key]; p != nil {
		return p.since, true
	}
	return 0, false
}

// followsFailure reports whether an earlier record of the same paused key has failed.
func (o *keyOrder) followsFailure(cl *activeClaim, i int) bool {
	p := o.paused[cl.record(i).Key]
	return p != nil && p.failed && cl.position(i).after(p.firstFailure)
}

// resumeIdle resumes the paused keys that have no message in flight.
func (o *keyOrder) resumeIdle(inFlight iter.Seq[string]) {
	if len(o.paused) == 0 {
		return
	}
	for key := range inFlight {
		if p := o.paused[key]; p != nil {
			p.inFlight = true
		}
	}
	for key, p := range o.paused {
		if !p.inFlight {
			delete(o.paused, key)
		}
		p.inFlight = false
	}
}
