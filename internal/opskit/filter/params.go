package filter

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/store"
)

// States returns the states that f can select.
func (f Filter) States() []store.State {
	var states []store.State
	for i := range stateNames {
		s := store.State(i)
		excludes := func(t term) bool { return t.field == "state" && t.hasState(s) == t.negated }
		if !slices.ContainsFunc(f.terms, excludes) {
			states = append(states, s)
		}
	}
	return states
}

// IDs returns a list that contains the ID of every match, or nil if f has no such
// list. If onlyRows is false, the list can contain event IDs as well as row IDs.
func (f Filter) IDs() (ids []string, onlyRows bool) {
	isRange := func(v value) bool { return v.id == "" }
	for _, field := range []string{"row", "id"} {
		for _, t := range f.terms {
			if t.field != field || t.negated || slices.ContainsFunc(t.values, isRange) {
				continue
			}
			for _, v := range t.values {
				ids = append(ids, v.id)
			}
			return ids, field == "row"
		}
	}
	return nil, false
}

// Params returns scan conditions that every match satisfies, apart from IDs.
// The caller must still apply Match.
func (f Filter) Params(now time.Time) store.ScanParams {
	var p store.ScanParams
	if states := f.States(); !slices.Contains(states, store.Unchanged) {
		p.States = states
	}
	if f.NeedsHeaders() {
		p.Content = store.WithHeaders
	}
	for _, t := range f.terms {
		if !t.negated && len(t.values) == 1 {
			t.values[0].narrow(t.field, &p, now)
		}
	}
	return p
}

func (v *value) narrow(field string, p *store.ScanParams, now time.Time) {
	exact := len(v.pattern) == 1 && Storable(v.pattern[0])
	switch {
	case field == "destination" && exact:
		p.Destination = v.pattern[0]
	case field == "key" && exact:
		p.Key = v.pattern[0]
	case field == "batch" && exact:
		p.Batch = v.pattern[0]
	case v.expired:
		p.Expired = true
	case field == "failed", field == "origin":
		return
	}
	if v.from != "" && (p.FromRow == "" || CompareRows(v.from, p.FromRow) > 0) {
		p.FromRow = v.from
	}
	if v.to != "" && (p.ToRow == "" || CompareRows(v.to, p.ToRow) < 0) {
		p.ToRow = v.to
	}
	if t := v.since.at(now); t.After(p.Since) {
		p.Since = t
	}
	if t := v.until.at(now); !t.IsZero() && (p.Until.IsZero() || t.Before(p.Until)) {
		p.Until = t
	}
}

// Storable reports whether every database accepts s as a text parameter.
func Storable(s string) bool { return utf8.ValidString(s) && !strings.ContainsRune(s, 0) }
