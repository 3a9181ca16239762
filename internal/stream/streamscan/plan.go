package streamscan

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// storedStates lists the states of delivery state rows that can appear as each state.
var storedStates = map[store.State][]string{
	store.Pending:   {"WAITING", "SCHEDULED"},
	store.Waiting:   {"WAITING"},
	store.Scheduled: {"SCHEDULED"},
	store.InHand:    {"PUBLISHING"},
	store.Failed:    {"FAILED"},
	store.Discarded: {"DISCARDED"},
}

// bounds returns the range of row IDs that remains to be scanned.
func bounds(p store.ScanParams) (Lookup, error) {
	l := Lookup{Key: p.Key, From: 1, To: math.MaxInt64, Descending: p.Descending}
	var after int64
	for id, text := range map[*int64]string{&l.From: p.FromRow, &l.To: p.ToRow, &after: p.After} {
		if text == "" {
			continue
		}
		var err error
		if *id, err = strconv.ParseInt(text, 10, 64); err != nil {
			return l, outrider.WithHint(fmt.Errorf("%q is %w", text, store.ErrNotRowID), "use a whole number, such as the last row id of the previous page")
		}
	}
	l.From = max(l.From, 1)
	if p.After != "" {
		l.advance(after)
	}
	return l, nil
}

// advance removes everything up to and including id from the range.
func (l *Lookup) advance(id int64) {
	switch {
	case l.Descending:
		l.To = min(l.To, max(id, 1)-1)
	case id == math.MaxInt64:
		l.To = 0
	default:
		l.From = max(l.From, id+1)
	}
}

// wants reports whether the scan selects any of the states.
func (s *scan) wants(states ...store.State) bool {
	return len(s.States) == 0 || slices.ContainsFunc(states, func(state store.State) bool { return slices.Contains(s.States, state) })
}

// plan chooses lookups that together find every selected row in the range r.
func (s *scan) plan(ctx context.Context, r Lookup) ([]Lookup, error) {
	var lookups []Lookup
	add := func(index Index, state string) {
		for _, name := range s.source.Destinations() {
			l := r
			l.Index, l.Destination, l.State = index, name, state
			lookups = append(lookups, l)
		}
	}
	finished, unread := s.wants(store.Published, store.Excluded), s.wants(store.Pending, store.Scheduled, store.InHand)
	var err error
	if finished && s.Key != "" {
		add(Head, "") // its event row may have been deleted
	} else {
		for _, state := range s.storedStates() {
			add(States, state)
		}
	}
	switch {
	case finished && (unread || s.Key != "" || s.wants(store.Published)):
	case finished:
		var last int64
		last, err = s.source.LastExcluded(ctx)
		r.To = min(r.To, last)
	case unread:
		r.NotPending = !s.wants(store.Pending)
		add(Blocked, "")
		lookups = append(lookups, s.lateLookups(r)...)
		r, err = s.narrowToUnread(ctx, r)
	default:
		return lookups, nil
	}
	if s.Key == "" {
		r.Since, r.Until = s.Since, s.Until
	}
	return append(lookups, r), err
}

// storedStates returns the delivery state rows to read. A discarded event whose row
// was deleted is found only if its state is requested.
func (s *scan) storedStates() []string {
	var out []string
	for state, stored := range storedStates {
		if s.wants(state) && (state != store.Discarded || len(s.States) > 0) {
			out = append(out, stored...)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// lateLookups returns the lookups of the unread events that precede Source.FirstUnread.
func (s *scan) lateLookups(r Lookup) []Lookup {
	if source, ok := s.source.(LateSource); !ok || !source.HasLateEvents() {
		return nil
	}
	late, gaps := r, r
	late.Index, gaps.Index = Late, Gaps
	return []Lookup{late, gaps}
}

func (s *scan) narrowToUnread(ctx context.Context, r Lookup) (Lookup, error) {
	first, err := s.source.FirstUnread(ctx)
	r.From = max(r.From, first)
	return r, err
}

// ReadIndex is the type of Source.Candidates.
type ReadIndex func(context.Context, Lookup) ([]Candidate, error)

// bisect returns two nearby IDs between which an index reaches a time. Each probe
// takes the majority of several rows, so that a backdated row does not mislead it.
func bisect(ctx context.Context, read ReadIndex, index Index, micros int64) (before, after int64, err error) {
	const precision, sample = 500, 9
	last, err := read(ctx, Lookup{Index: index, From: 1, To: math.MaxInt64, Descending: true, Limit: 1})
	if err != nil || len(last) == 0 {
		return 0, 0, err
	}
	for after = last[0].ID; after-before > precision; {
		middle := before + (after-before)/2
		rows, err := read(ctx, Lookup{Index: index, From: middle, To: min(middle, math.MaxInt64-precision) + precision, Limit: sample})
		if err == nil && len(rows) == 0 { // a gap in the IDs, which a sample must not span
			rows, err = read(ctx, Lookup{Index: index, From: middle, To: math.MaxInt64, Limit: 1})
		}
		if err != nil {
			return 0, 0, err
		}
		n := len(rows)
		if earlier := slices.DeleteFunc(rows, func(c Candidate) bool { return c.Micros >= micros }); 2*len(earlier) > n {
			before = middle
		} else {
			after = middle
		}
	}
	return before, after, nil
}
