package pgstore

import (
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func TestBlockedKeyIsSkippedDrainedAndRejoins(t *testing.T) {
	l := newMemoryLease(t)
	failing, overlapping := l.claim("a", "b"), l.claim("a")
	l.settle(failing, store.Failed, store.Published)
	k := l.keys.get("a")
	requireEqual(t, "head", k.head, 1)
	later := l.claim("a", "b")
	requireEqual(t, "a later claim", later.ids, []int64{5})

	l.keys.dropSkippedHeads([]string{"a"}, []int64{1})
	keys, waits := l.keys.toDrain(nil, l.pos.done, &l.claims)
	requireEqual(t, "it waits for the claim that has its event", len(keys) == 0 && waits, true)
	l.settle(overlapping, store.Pending)
	l.settle(later, store.Published)
	k.closeWindow() // the rest of the first page

	requireEqual(t, "Fresh claims wait for its successors", l.keys.rejoin(&l.pos, &l.claims), true)
	keys, _ = l.keys.toDrain(nil, l.pos.done, &l.claims)
	requireEqual(t, "keys to drain", keys, []*blockedKey{k})
	requireEqual(t, "its window", position{base: k.base, target: k.target, at: k.at}, position{base: snapshotAt(11), target: new(snapshotAt(13)), at: 2})
	k.closeWindow()
	requireEqual(t, "Fresh claims wait afterward", l.keys.rejoin(&l.pos, &l.claims), false)
	requireEqual(t, "rows to delete", l.keys.rejoined, []string{"a"})
	requireEqual(t, "the next claim", l.claim("a").ids, []int64{6})
}

func TestBlockedKeyOverItsShare(t *testing.T) {
	l := newMemoryLease(t)
	l.keyShare = 2
	requireEqual(t, "claimed", l.claim("a", "a", "a", "", "", "", "a").ids, []int64{1, 2, 4, 5, 6})
	requireEqual(t, "its position", l.keys.get("a").at, 2)
	requireEqual(t, "drainable", l.keys.drainable, true)
}

func TestBlockedKeysPauseABusyLeaseToRejoin(t *testing.T) {
	l := newMemoryLease(t)
	l.keys.blocked["a"] = &blockedKey{key: "a", base: l.pos.done.base, caughtUp: true}
	for claims := 1; claims <= rejoinEvery; claims++ {
		l.claim("b")
		requireEqual(t, fmt.Sprint("wait after claim ", claims), l.keys.rejoin(&l.pos, &l.claims), claims == rejoinEvery)
	}
}

func TestBlockedKeysLimitIgnoresDrainedOnes(t *testing.T) {
	l := newMemoryLease(t)
	l.settle(l.claim("a", "b", "c", "d"), store.Failed, store.Failed, store.Failed, store.Failed)
	requireEqual(t, "full", l.keys.full(1, l.pos.done), true)
	l.keys.get("a").dropHead()
	l.keys.get("a").closeWindow()
	requireEqual(t, "full with a drained key", l.keys.full(1, l.pos.done), false)
}
