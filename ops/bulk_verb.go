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

// unfailedStates returns the states without a failure that the verb can change. It does so only if
// the filter selects no other state.
func (v Verb) unfailedStates(tasks bool) []store.State {
	switch {
	case v != VerbRedrive && v != VerbDiscard:
		return nil
	case !tasks:
		return []store.State{store.Scheduled}
	case v == VerbDiscard:
		return []store.State{store.Pending, store.Waiting, store.Scheduled, store.InHand}
	}
	return []store.State{store.Pending, store.Waiting, store.Scheduled}
}

// acceptsOnly reports whether all of some states are among the verb's unfailedStates.
func (v Verb) acceptsOnly(states []store.State, tasks bool) bool {
	accepted := v.unfailedStates(tasks)
	return len(states) > 0 && !slices.ContainsFunc(states, func(s store.State) bool { return !slices.Contains(accepted, s) })
}

// QueuedVerbs returns the verbs that run now or cancel the events or tasks of a filter that selects
// no failure, such as state:scheduled. It returns none for any other filter.
func QueuedVerbs(where string, tasks bool) []Verb {
	f, err := parseFilter(where)
	return slices.DeleteFunc([]Verb{VerbRedrive, VerbDiscard}, func(v Verb) bool { return err != nil || !v.acceptsOnly(f.States(), tasks) })
}

// queuedEffect is the value of Selection.Effect.
func (v Verb) queuedEffect(tasks, running bool) string {
	switch {
	case running:
		return "Running tasks are asked to stop. Each is canceled when its handler has ended, unless its worker receives a success. Other tasks are canceled at once."
	case tasks && v == VerbDiscard:
		return "The tasks are canceled, unless they have started since the preview."
	case tasks:
		return "The tasks become due now."
	case v == VerbDiscard:
		return "The scheduled events are discarded, unless they have been sent since the preview."
	}
	return "The scheduled events become due now."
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
