package ops

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// ParseVerb returns the verb with this name in any case, or ErrInvalid.
func ParseVerb(name string) (Verb, error) {
	v := fold(Verb(name))
	if v.action() == 0 {
		return "", errorf(ErrInvalid, "the verb is %q; expected redrive, discard, restore, replay, edit or reroute", name)
	}
	return v, nil
}

// fold normalizes a name or token that a user has typed.
func fold[S ~string](s S) S { return S(strings.ToLower(trimInput(string(s)))) }

func trimInput(s string) string { return strings.Trim(s, " \t\r\n\"'\ufeff") }

func (v Verb) action() store.Action {
	switch v {
	case VerbRedrive, VerbEdit, VerbReroute:
		return store.Redrive
	case VerbDiscard:
		return store.Discard
	case VerbRestore:
		return store.Restore
	case VerbReplay:
		return store.Replay
	}
	return 0
}

// accepts reports whether the verb can change an event.
func (v Verb) accepts(e store.Entry) bool {
	return slices.Contains(v.states(), e.State) || v == VerbDiscard && e.State == store.Unchanged && e.Reason == store.ReasonExpired
}

// selectsQueuedTasks reports whether a redrive or discard of tasks has asked only for those that have not started.
func (s *selector) selectsQueuedTasks() bool {
	verb := s.request.Verb
	return s.ops.cfg.Tasks && (verb == VerbRedrive || verb == VerbDiscard) && !slices.ContainsFunc(s.filter.States(), func(state store.State) bool { return !isQueued(state) })
}

func isQueued(s store.State) bool {
	return s == store.Pending || s == store.Waiting || s == store.Scheduled
}

// states returns the states that the verb selects unless the filter has states or IDs.
func (v Verb) states() []store.State {
	switch v {
	case VerbRestore:
		return []store.State{store.Discarded}
	case VerbReplay:
		return []store.State{store.Published, store.Excluded}
	}
	return []store.State{store.Failed}
}

// delivers reports whether the verb makes events due, so that outcomes arrive later.
func (v Verb) delivers() bool { return v != VerbDiscard && v != VerbRestore }
