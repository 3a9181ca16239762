package ops

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/route"
)

// Listener is a destination that is code of the application, so that each release can change its types.
type Listener struct {
	Destination string
	// Types are the types that this release handles, as route.Match.Types returns them.
	Types []string
	// Starts has an element for each declaration that states where its types begin.
	Starts []TypeStart
	// Match is the destination's match. It can select fewer events than Types does.
	Match route.Match
	// SkipsFailures reports that a FAILED event does not block its key.
	SkipsFailures bool
}

// TypeStart states where some of a listener's types begin if a release adds them.
type TypeStart struct {
	// Types have the syntax of Listener.Types.
	Types []string
	// Earliest sends the stored events that the listener has already passed.
	Earliest bool
	// OnlyIfAdded reports a setting that has no other purpose. It therefore also counts at a listener's first
	// recording, whereas the from of a method may have been written for the start of the whole listener.
	OnlyIfAdded bool
}

// AddedTypeError reports types that a release adds to a listener without stating where they begin.
type AddedTypeError struct {
	Listener string
	// Types have the syntax of Listener.Types.
	Types []string
}

func (e *AddedTypeError) Error() string {
	if slices.Equal(e.Types, []string{everyType}) {
		return fmt.Sprintf("the listener %s now receives all types, so it must say where the added ones begin", e.Listener)
	}
	if len(e.Types) == 1 {
		return fmt.Sprintf("the type %s is new in the listener %s, so it must say where it begins", e.Types[0], e.Listener)
	}
	return fmt.Sprintf("the types %s are new in the listener %s, so they must say where they begin", strings.Join(e.Types, ", "), e.Listener)
}

const (
	everyType = "*"
	// typeMemory is how long a listener remembers a type that no instance handles. Within this time, a
	// rollback or a repeated deployment continues the type. Later, it is an added type again.
	typeMemory = 7 * 24 * time.Hour
	// exclusionLead makes up for the time between an exclusion and the query that would have found it.
	exclusionLead = 30 * time.Second
)

// listenerRecord has the types that a listener's releases have declared. Its JSON form is stored.
//
// An instance excludes the events of a type that it lacks, so that no key waits after a rollback. It cannot
// know whether the type is gone or its new instances have not started yet. The record therefore keeps a
// gap for each type whose events an instance can have excluded. A gap opens when the type is added, and
// when an instance without it runs. The instances that have the type replay the excluded events, and close
// the gap once no other instance remains. A listener without a gap needs no work.
type listenerRecord struct {
	Types map[string]typeRecord `json:"types"`
	// Replay is the operation that is sending excluded events, if there is one.
	Replay *gapReplay `json:"replay,omitempty"`
}

type typeRecord struct {
	// Added is when the type was first recorded.
	Added time.Time `json:"added"`
	Gap   *typeGap  `json:"gap,omitempty"`
}

type typeGap struct {
	// Since is the time from which exclusions are unwanted. It is zero if all stored events are wanted.
	Since time.Time `json:"since,omitzero"`
	// Handled is when an instance with the type was last known to run.
	Handled time.Time `json:"handled"`
}

type gapReplay struct {
	Operation string   `json:"operation"`
	Types     []string `json:"types"`
}

func includesType(types []string, name string) bool {
	return slices.Contains(types, name) || slices.Contains(types, everyType)
}

func (r *listenerRecord) names() []string { return slices.Sorted(maps.Keys(r.Types)) }

// forget removes the types that no instance has handled for typeMemory.
func (r *listenerRecord) forget(now time.Time) {
	maps.DeleteFunc(r.Types, func(_ string, t typeRecord) bool { return t.Gap != nil && now.Sub(t.Gap.Handled) > typeMemory })
}

// ownStart returns the start of an added type. A declaration that also has a recorded type does not
// count, because it was written for that type, and would send the added type's history by accident.
func (r *listenerRecord) ownStart(l Listener, name string) (TypeStart, bool) {
	recorded := r.names()
	for _, start := range l.Starts {
		old := slices.ContainsFunc(start.Types, func(t string) bool { return slices.Contains(recorded, t) })
		if !old && slices.Contains(start.Types, name) {
			return start, true
		}
	}
	return TypeStart{}, false
}

// check returns an AddedTypeError, or nil. The first recording of a listener accepts any types.
func (r *listenerRecord) check(l Listener) error {
	if r.Types == nil {
		return nil
	}
	recorded := r.names()
	var unstated []string
	for _, name := range l.Types {
		if _, stated := r.ownStart(l, name); !stated && !includesType(recorded, name) {
			unstated = append(unstated, name)
		}
	}
	if len(unstated) > 0 {
		return &AddedTypeError{Listener: l.Destination, Types: unstated}
	}
	return nil
}

// declare records that an instance runs with l's types, and reports whether the record has changed.
func (r *listenerRecord) declare(l Listener, now time.Time) (changed bool) {
	changes := map[string]typeRecord{}
	for _, name := range l.Types {
		if _, recorded := r.Types[name]; !recorded {
			changes[name] = r.newType(l, name, now)
		}
	}
	for name, t := range r.Types {
		if t.Gap == nil && !includesType(l.Types, name) {
			t.Gap = &typeGap{Since: t.notBefore(now.Add(-exclusionLead)), Handled: now}
			changes[name] = t
		}
	}
	if r.Types == nil {
		r.Types = map[string]typeRecord{}
	}
	maps.Copy(r.Types, changes)
	return len(changes) > 0
}

func (r *listenerRecord) newType(l Listener, name string, now time.Time) typeRecord {
	start, _ := r.ownStart(l, name)
	if r.Types == nil && (!start.Earliest || !start.OnlyIfAdded) {
		return typeRecord{Added: now}
	}
	if all, ok := r.Types[everyType]; ok { // the listener has received the type so far
		return all
	}
	gap := &typeGap{Since: now, Handled: now}
	if start.Earliest {
		gap.Since = time.Time{}
	}
	return typeRecord{Added: now, Gap: gap}
}

// notBefore keeps a gap from including the events that were excluded before the type was added.
func (t typeRecord) notBefore(since time.Time) time.Time {
	if since.Before(t.Added) {
		return t.Added
	}
	return since
}

// gapsOf returns the types with a gap that are among types, in groups that have the same typeGap.Since.
func (r *listenerRecord) gapsOf(types []string) (groups [][]string) {
	for _, name := range r.names() {
		gap := r.Types[name].Gap
		if gap == nil || !includesType(types, name) {
			continue
		}
		i := slices.IndexFunc(groups, func(group []string) bool { return r.Types[group[0]].Gap.Since.Equal(gap.Since) })
		if i < 0 {
			groups = append(groups, []string{name})
		} else {
			groups[i] = append(groups[i], name)
		}
	}
	return groups
}

// term returns the condition for the events of a group, in the syntax of both a match and a filter.
// A wildcard leaves out the types that have their own record.
func (r *listenerRecord) term(group []string) string {
	term := "type:" + strings.Join(group, ",")
	others := slices.DeleteFunc(r.names(), func(name string) bool { return name == everyType || slices.Contains(group, name) })
	if len(others) > 0 && strings.Contains(term, everyType) {
		term += " !type:" + strings.Join(others, ",")
	}
	return term
}

// advance records that no event of the types that was excluded before a time remains to be sent.
// With closed, no instance can exclude another.
func (r *listenerRecord) advance(types []string, until time.Time, closed bool) {
	for _, name := range types {
		t, recorded := r.Types[name]
		if !recorded {
			continue
		}
		t.Gap = &typeGap{Since: t.notBefore(until.Add(-exclusionLead)), Handled: until}
		if closed {
			t.Gap = nil
		}
		r.Types[name] = t
	}
}

// handled records that an instance with the types is running.
func (r *listenerRecord) handled(types []string, now time.Time) {
	for name, t := range r.Types {
		if t.Gap != nil && includesType(types, name) {
			t.Gap = &typeGap{Since: t.Gap.Since, Handled: now}
			r.Types[name] = t
		}
	}
}
