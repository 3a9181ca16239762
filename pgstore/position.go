package pgstore

import (
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
)

// position is the progress of a lease. It includes every event that is visible in base.
//
// If the later events do not fit in one page, the lease reads them as a window, in ID order. The
// position then also includes the events up to the ID at that are visible in target.
type position struct {
	base   snapshot
	target *snapshot // nil outside a window
	at     int64     // 0 outside a window
	top    int64     // no row visible in target has a higher ID
	hi     int64     // no row visible in base has a higher ID
	page   int64     // the last page number
}

// end returns the snapshot up to which the lease is reading.
func (pos position) end() snapshot {
	if pos.target != nil {
		return *pos.target
	}
	return pos.base
}

// after returns the position at the end of a page.
func (pos position) after(p page) (position, error) {
	snap, err := parseSnapshot(p.Snap)
	if err != nil {
		return pos, err
	}
	pos.page = max(pos.page, p.Page)
	if !p.Last {
		pos.target, pos.at, pos.top = &snap, p.To, p.Top
		return pos, nil
	}
	pos.base, pos.target, pos.at = snap, nil, 0
	pos.hi = max(pos.hi, p.To, p.Top)
	pos.top = 0
	return pos, nil
}

// page is the range of a Fresh claim: the rows in (From, To] that are visible in Snap and not in
// Base. It is committed before the claim is sent, so that the next owner reads the same events
// after a crash. The JSON form is stored data.
type page struct {
	Base string `json:"base"`
	Snap string `json:"snap"`
	From int64  `json:"from"`
	To   int64  `json:"to"`
	Top  int64  `json:"top,omitempty"`
	// Last reports that no later page has rows of Snap.
	Last bool  `json:"last,omitempty"`
	Page int64 `json:"page"`
	storekit.Recovery
}

// progress has the positions of one lease.
type progress struct {
	done  position // up to which claims are settled
	read  position // up to which events are claimed
	saved uint64   // done.base.xmax, as stored in the database

	stop      *snapshot // at which Fresh claims wait for a merge
	stopUntil time.Time
}

func newProgress(stored position) progress {
	return progress{done: stored, read: stored, saved: stored.base.xmax}
}

// nextPage numbers a claim of either kind.
func (p *progress) nextPage() int64 {
	p.read.page++
	return p.read.page
}

// rewind returns to an earlier read position, without reusing page numbers.
func (p *progress) rewind(to position) {
	to.page = p.read.page
	p.read = to
}

func (p *progress) inWindow() bool { return p.done.target != nil || p.read.target != nil }

// skipEmpty advances in memory across two snapshots between which the lease has no events. It
// reports whether done has advanced too, which requires that all claims are settled.
func (p *progress) skipEmpty(from, to snapshot, settled bool) bool {
	if p.read.base.text != from.text || p.read.target != nil {
		return false
	}
	p.read.base = to
	if settled {
		p.done.base = to
	}
	return settled
}

// maxUnsavedXIDs limits how far an idle lease advances only in memory, and so the first query of its next owner.
const maxUnsavedXIDs = 10_000

func (p *progress) needsSaving() bool { return p.done.base.xmax-p.saved >= maxUnsavedXIDs }

// mergeStop returns the snapshot at which Fresh claims end, or nil.
func (p *progress) mergeStop() *snapshot {
	if p.stop != nil && time.Until(p.stopUntil) < 0 {
		p.stop = nil
	}
	return p.stop
}
