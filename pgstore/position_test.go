package pgstore

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

func TestPositionCrossesAWindow(t *testing.T) {
	base, target := snapshotAt(10), snapshotAt(20)
	inside, err := position{base: base, hi: 5}.after(page{Snap: target.text, From: 2, To: 50, Top: 90, Page: 7})
	requireEqual(t, "error", err, nil)
	requireEqual(t, "after the first page", inside, position{base: base, target: &target, at: 50, top: 90, hi: 5, page: 7})
	end, err := inside.after(page{Snap: target.text, From: 50, To: 80, Top: 90, Page: 3, Last: true})
	requireEqual(t, "error", err, nil)
	requireEqual(t, "after the last page", end, position{base: target, hi: 90, page: 7})
}

func TestPositionAdvancesWhenAPlanIsApplied(t *testing.T) {
	l := newMemoryLease(t)
	first, second := l.claim("a"), l.claim("b")
	_, err := l.plan(second, store.Published)
	requireEqual(t, "settling out of order", err, storekit.ErrSettleOrder)
	p, err := l.plan(first, store.Published)
	requireEqual(t, "error", err, nil)
	requireEqual(t, "before the commit", l.pos.done.base, snapshotAt(10))
	p.apply()
	requireEqual(t, "settled", l.pos.done.base, snapshotAt(11))
	requireEqual(t, "read", l.pos.read.base, snapshotAt(12))
}

func TestPositionOfAnIdleLease(t *testing.T) {
	l := newMemoryLease(t)
	f := l.claim("a")
	l.skipEmpty(snapshotAt(11), snapshotAt(30))
	requireEqual(t, "settled, with an open claim", l.pos.done.base, snapshotAt(10))
	l.skipEmpty(snapshotAt(11), snapshotAt(40))
	requireEqual(t, "read, after an outdated scan", l.pos.read.base, snapshotAt(30))
	l.settle(f, store.Published)
	requireEqual(t, "save after a short step", l.skipEmpty(snapshotAt(30), snapshotAt(40)), false)
	requireEqual(t, "settled", l.pos.done.base, snapshotAt(40))
	requireEqual(t, "save after a long step", l.skipEmpty(snapshotAt(40), snapshotAt(11+maxUnsavedXIDs)), true)
}
