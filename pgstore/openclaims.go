package pgstore

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// freshClaim is the store's part of a Fresh claim.
type freshClaim struct {
	l      *lease
	claim  *store.Claim
	number int64
	page   page
	before position // the lease's read position before the claim
	after  position

	ids       []int64          // of the records
	delayed   []row            // events of the page that are not due yet
	rebased   []rebasedRow     // see stateRows.rebased
	skipped   map[string]int64 // the lowest ID of each blocked key in the page
	overShare []*blockedKey    // keys that exceeded their share of the claim
	seen      []int64          // the IDs of the whole page, if the sampler wants it
	started   bool
	settled   bool // detached records can still be in flight
}

type rebasedRow struct {
	id  int64
	key string
}

func (f *freshClaim) empty() bool { return len(f.claim.Records) == 0 }

// unsettled is the content of the column open of a lease.
type unsettled = storekit.Unsettled[page]

// openClaims has the pages of a lease that are not settled.
type openClaims struct {
	open    []*freshClaim // in order
	redo    []page        // to be read again before any new event
	last    int64         // the number of the last Fresh claim
	rewinds int64         // calls of forget, each of which invalidates a read in progress
}

func (c *openClaims) busy() bool { return len(c.open) > 0 }

// firstIsEmpty reports whether the next claim to be settled has no records. The relay never settles such a claim.
func (c *openClaims) firstIsEmpty() bool { return c.busy() && c.open[0].empty() }

// exclusive reports whether a crash-recovery batch is unsettled.
func (c *openClaims) exclusive() bool {
	return slices.ContainsFunc(c.open, func(f *freshClaim) bool { return f.claim.Exclusive })
}

// settledThrough reports whether all claims up to a number are settled.
func (c *openClaims) settledThrough(number int64) bool { return !c.busy() || c.open[0].number > number }

// skip reports whether an unsettled claim has skipped events of a key.
func (c *openClaims) skip(key string) bool {
	return slices.ContainsFunc(c.open, func(f *freshClaim) bool { return f.skipped[key] != 0 })
}

// add appends a claim. A redelivery covers the beginning of the first page of redo, or all of it.
func (c *openClaims) add(f *freshClaim) {
	c.open, c.last = append(c.open, f), f.number
	switch {
	case !f.claim.Redelivery:
	case f.page.To >= c.redo[0].To:
		c.redo = c.redo[1:]
	default:
		c.redo = slices.Clone(c.redo) // a plan can refer to the old one
		rest := &c.redo[0]
		if rest.From = f.page.To; rest.One <= f.page.To {
			rest.Starts = 0
		}
	}
}

// forget removes and returns a claim and its successors. The pages of redeliveries return to redo.
func (c *openClaims) forget(f *freshClaim) (removed []*freshClaim) {
	i := slices.Index(c.open, f)
	if i < 0 {
		return nil
	}
	c.open, removed = c.open[:i], c.open[i:]
	var pages []page
	for _, f := range removed {
		if f.claim.Redelivery {
			pg := f.page
			pg.Alone = false
			pages = append(pages, pg)
		}
	}
	c.redo = append(pages, c.redo...)
	c.rewinds++
	return removed
}

// unsettled returns the pages that a next owner must read again after the given claims have started.
// They include an empty claim before a started one, whose blocked and delayed events a crash would lose.
func (c *openClaims) unsettled(starting []*freshClaim) unsettled {
	last := -1
	for i, f := range c.open {
		if f.started || slices.Contains(starting, f) {
			last = i
		}
	}
	u := unsettled{Open: []page{}}
	for i, f := range c.open {
		switch {
		case i <= last:
			u.Open = append(u.Open, f.page)
		case f.claim.Redelivery:
			u.Redo = append(u.Redo, f.page)
		}
	}
	u.Redo = append(u.Redo, c.redo...)
	return u
}
