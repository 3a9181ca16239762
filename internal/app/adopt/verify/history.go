package verify

import (
	"cmp"
	"maps"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
)

// origin is the phase in which a row was found.
type origin int

const (
	existing origin = iota // before the start, so its message can precede the start too
	created                // before enough rows were collected
	witness                // later; it only shows that the publisher is still working
)

// history is what is known about one row. Its times are those of the local clock.
type history struct {
	id     string
	origin origin
	// content is the last record that was read before the row was finished, or else the first one.
	content observed.Content

	last *observed.Row
	// pending is the last observation in which the row was pending, aside the last in which it was
	// excluded or unrecognized, and unfinished the last in which it was not delivered. Each can be nil.
	pending, aside, unfinished *observed.Row
	firstPending               *observed.Row

	// readings has, by column, the last time that was written during the watch.
	readings map[string]reading

	found time.Time
	// changed is when the state or a column was last seen to change, or found.
	changed time.Time
	// waited is how long the row was due and unchanged before it left that state.
	waited time.Duration

	retried  bool // a column changed while the row stayed pending, or it became pending again
	requeued bool // it became pending after it had failed
	deleted  bool
	// searched means that the broker was searched for the row's message, and sent that it was found.
	searched, sent bool
}

func newHistory(o *observed.Row, from origin, now time.Time) *history {
	h := &history{id: o.Record.Row, origin: from, content: o.Content, found: now, changed: now, readings: map[string]reading{}}
	if from != existing {
		h.readClock(nil, o)
	}
	h.remember(o)
	return h
}

func isPending(o *observed.Row) bool {
	return o.State == observed.Due || o.State == observed.Later
}

// update adds an observation, which is nil if the row no longer exists. It reports whether a column changed.
func (h *history) update(o *observed.Row, now time.Time) (modified bool) {
	modified = o == nil || !maps.Equal(o.Values, h.last.Values)
	if modified || o.State != h.last.State {
		if h.last.State == observed.Due {
			h.waited = now.Sub(h.changed)
		}
		h.changed = now
	}
	if h.deleted = o == nil; !h.deleted {
		h.retried = h.retried || modified && h.pending != nil && isPending(o)
		h.requeued = h.requeued || h.last.State == observed.Failed && isPending(o)
		h.readClock(h.last, o)
		h.remember(o)
	}
	return modified
}

func (h *history) remember(o *observed.Row) {
	o.Content = observed.Content{} // content has it
	h.last = o
	if isPending(o) {
		h.pending, h.firstPending = o, cmp.Or(h.firstPending, o)
	}
	if o.State == observed.Excluded || o.State == observed.Unrecognized {
		h.aside = o
	}
	if o.State != observed.Delivered {
		h.unfinished = o
	}
}

// is reports whether the row exists and has a state.
func (h *history) is(state observed.State) bool { return !h.deleted && h.last.State == state }

// closed reports whether the row is marked as delivered or deleted.
func (h *history) closed() bool { return h.deleted || h.is(observed.Delivered) }

// differs reports whether a column has different values in two observations.
func differs(a, b *observed.Row, column string) bool {
	x, hasX := a.Values[column]
	y, hasY := b.Values[column]
	return x != y || hasX != hasY
}

// filter returns the rows that satisfy a condition.
func filter(rows []*history, keep func(*history) bool) (kept []*history) {
	for _, h := range rows {
		if keep(h) {
			kept = append(kept, h)
		}
	}
	return kept
}

// groups divides rows by a key, in the order of first appearance. It omits rows with the zero key.
func groups[K comparable](rows []*history, keyOf func(*history) K) (keys []K, byKey map[K][]*history) {
	var zero K
	byKey = map[K][]*history{}
	for _, h := range rows {
		key := keyOf(h)
		if key == zero {
			continue
		}
		if byKey[key] == nil {
			keys = append(keys, key)
		}
		byKey[key] = append(byKey[key], h)
	}
	return keys, byKey
}
