package relay

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/store"
)

// rivals has the match expressions of a destination's other relays that differ from this relay's,
// as they do during a deployment.
//
// An event that only a rival selects must not be excluded. This relay cannot send it either,
// because its handler, routes or schemas may not know the event. It therefore returns the event
// to the store, where it blocks its key, and gives up the lease after one Config.Grace. That delay
// lets each owner send its own events, even if neither expression contains the other.
//
// Lanes are divided only among the relays that are not rivals. A rival therefore has room for a
// lease that this relay gives up, and does not return it merely to restore the balance.
//
// Only the renewing goroutine calls update. The other methods are safe for concurrent use.
type rivals struct {
	list atomic.Pointer[[]rival]
}

type rival struct {
	match route.Match
	text  string
	// forgetAt is 0 while the store reports the expression. It is kept a little longer, because a
	// relay that is reconnecting can be missing from the store.
	forgetAt time.Duration
}

// sharedMatch returns store.Destination.Match.
func (d *Destination) sharedMatch() *string {
	if d.Match != nil {
		return nil
	}
	text := d.Select.String()
	return &text
}

// hasSelect reports whether the destination has a match expression.
func (d *Destination) hasSelect() bool { return d.Select.String() != "" }

func (d *Destination) selects(rec *outrider.Record) bool {
	if d.Match != nil {
		return d.Match(rec)
	}
	return d.Select.Match(rec)
}

// update applies a renewal. An expression that has disappeared is kept for linger. It returns the
// number of rivals that store.Renewal.Serving includes.
func (r *rivals) update(d *Destination, matches []store.RelayMatch, now, linger time.Duration) (serving int) {
	if d.Match != nil {
		return 0 // others do not see this relay as a rival, so they would not take its leases
	}
	if len(matches) == 0 && len(r.all()) == 0 {
		return 0
	}
	var list []rival
	listed := func(text string) bool { return slices.ContainsFunc(list, func(v rival) bool { return v.text == text }) }
	for _, m := range matches {
		if m.Destination != d.Name || m.Match == d.Select.String() {
			continue
		}
		if m.Serving {
			serving++
		}
		if !listed(m.Match) {
			match, _ := route.ParseMatch(m.Match) // the syntax of a later release selects every event
			list = append(list, rival{match: match, text: m.Match})
		}
	}
	for _, v := range r.all() {
		if v.forgetAt == 0 {
			v.forgetAt = now + linger
		}
		if now < v.forgetAt && !listed(v.text) {
			list = append(list, v)
		}
	}
	r.list.Store(&list)
	return serving
}

func (r *rivals) all() []rival {
	if list := r.list.Load(); list != nil {
		return *list
	}
	return nil
}

// selects reports whether a rival selects the event.
func (r *rivals) selects(rec *outrider.Record) bool {
	return slices.ContainsFunc(r.all(), func(v rival) bool { return v.match.Match(rec) })
}

// present reports whether the latest renewal has found a rival.
func (r *rivals) present() bool {
	return slices.ContainsFunc(r.all(), func(v rival) bool { return v.forgetAt == 0 })
}
