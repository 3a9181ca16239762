// Package filter implements the expressions with which operators select events.
// docs/reference/filters.md describes the grammar.
package filter

import (
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/store"
)

// Filter is an immutable list of terms that must all hold. The zero value
// selects every event.
type Filter struct{ terms []term }

// term holds if any of its values matches or, if negated, none does.
type term struct {
	field   string
	header  string // the name, if field is "header"
	negated bool
	values  []value
}

// value is a parsed value. The term's field determines which parts are set.
type value struct {
	text     string // canonical form
	pattern  Pattern
	state    store.State
	expired  bool // only the rows of the state that have expired
	id       string
	from, to string // inclusive row IDs; empty is unbounded
	since    instant
	until    instant
}

// Empty reports whether f has no terms.
func (f Filter) Empty() bool { return len(f.terms) == 0 }

// Has reports whether f tests any of the fields. All headers are the field "header".
func (f Filter) Has(fields ...string) bool {
	return slices.ContainsFunc(f.terms, func(t term) bool { return slices.Contains(fields, t.field) })
}

// Only reports whether f tests no fields other than the given ones.
func (f Filter) Only(fields ...string) bool {
	return !slices.ContainsFunc(f.terms, func(t term) bool { return !slices.Contains(fields, t.field) })
}

// NeedsHeaders reports whether Match uses its headers argument.
func (f Filter) NeedsHeaders() bool { return f.Has("header", "origin") }

// NeedsClock reports whether Match and Params can use their now argument.
func (f Filter) NeedsClock() bool { return f.Has("since", "until", "created", "failed") }

// Headers returns the names of the headers that f tests.
func (f Filter) Headers() []string {
	var names []string
	for _, t := range f.terms {
		if t.field == "header" {
			names = append(names, t.header)
		}
	}
	return names
}

// WithStates returns f restricted to the given states, of which there must be at least one.
func (f Filter) WithStates(states ...store.State) Filter {
	other := func(s store.State) bool { return !slices.Contains(states, s) }
	if !slices.ContainsFunc(f.States(), other) {
		return f
	}
	t := term{field: "state"}
	for _, s := range states {
		t.values = append(t.values, value{text: StateName(s), state: s})
	}
	return Filter{slices.Concat([]term{t}, f.terms)}
}

// ByOrigin returns f for the copies of an adopted table, with its IDs and ranges applied to the rows that were copied.
func (f Filter) ByOrigin() Filter {
	terms := slices.Clone(f.terms)
	for i, t := range terms {
		if t.field == "id" || t.field == "row" {
			terms[i].field = "origin"
		}
	}
	return Filter{terms}
}

// String returns the canonical form, which parses to the same filter and
// contains no control characters.
func (f Filter) String() string {
	terms := make([]string, len(f.terms))
	for i, t := range f.terms {
		name := t.field
		if name == "header" {
			name = headerField(t.header)
		}
		if t.negated {
			name = "!" + name
		}
		values := make([]string, len(t.values))
		for j := range t.values {
			values[j] = t.values[j].text
		}
		terms[i] = name + ":" + strings.Join(values, ",")
	}
	return strings.Join(terms, " ")
}

// Match reports whether f selects an event. Relative times count back from now.
func (f Filter) Match(e *store.Entry, headers map[string]string, now time.Time) bool {
	for i := range f.terms {
		if t := &f.terms[i]; t.matches(e, headers, now) == t.negated {
			return false
		}
	}
	return true
}

func (t *term) matches(e *store.Entry, headers map[string]string, now time.Time) bool {
	switch t.field {
	case "state":
		return t.some(func(v *value) bool { return v.state == e.State && (!v.expired || e.Reason == store.ReasonExpired) })
	case "id", "row":
		return t.some(func(v *value) bool {
			return v.hasRow(e.Row) || t.field == "id" && v.id != "" && sameID(v.id, e.EventID)
		})
	case "origin":
		row, isCopy := headers[header.CopyRow]
		return isCopy && t.some(func(v *value) bool {
			return v.hasRow(row) || v.id != "" && (sameID(v.id, e.EventID) || sameID(v.id, headers[header.CopyID]))
		})
	case "since", "until", "created":
		return t.some(func(v *value) bool { return v.hasTime(e.CreatedAt, now) })
	case "failed":
		return !e.LastFailure.IsZero() && t.some(func(v *value) bool { return v.hasTime(e.LastFailure, now) })
	case "header":
		text, ok := headers[t.header]
		return ok && t.hasText(text)
	case "delivery":
		return t.hasText(string(e.Delivery))
	case "relay":
		return t.hasText(e.ConfirmedBy)
	case "group":
		return e.Task != nil && t.hasText(e.Task.Group)
	case "batch":
		return e.Task != nil && t.hasText(e.Task.Batch)
	case "aggregate":
		return t.hasText(e.AggregateType) || t.hasText(e.AggregateID) || t.hasText(e.AggregateType+"/"+e.AggregateID)
	case "cause":
		return t.hasCause(e.Message)
	case "error":
		return (e.Class != "" || e.Message != "") && t.hasText(strings.ToLower(e.Class+": "+e.Message))
	}
	return t.hasText(Text(t.field, e))
}

func (t *term) some(match func(*value) bool) bool {
	for i := range t.values {
		if match(&t.values[i]) {
			return true
		}
	}
	return false
}

func (t *term) hasText(s string) bool {
	return t.some(func(v *value) bool { return v.pattern.Match(s) })
}

// hasState reports whether t lists a state. A negated term must list all rows of the state.
func (t *term) hasState(s store.State) bool {
	return t.some(func(v *value) bool { return v.state == s && (!v.expired || !t.negated) })
}

// Text returns the value of a field that is compared with one string of the event.
func Text(field string, e *store.Entry) string {
	switch field {
	case "type":
		return e.Type
	case "key":
		if e.Task != nil && e.Unordered { // as in store.ListParams.Key
			return e.AggregateID
		}
		return e.Key
	case "aggregate_type":
		return e.AggregateType
	case "aggregate_id":
		return e.AggregateID
	case "destination":
		return e.Destination
	case "destination_row":
		return e.Destination + "/" + e.Row
	case "class":
		return e.Class
	case "cause":
		return cause.Group(e.Message)
	}
	return ""
}
