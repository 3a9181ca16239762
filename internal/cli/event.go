package cli

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// stateOf returns the state that e.State names.
func stateOf(e ops.Event) store.State {
	state, _ := filter.ParseState(e.State) // an unknown name is store.Unchanged
	return state
}

// stateName returns the name of an event's state that commands print.
func stateName(e ops.Event) string {
	if e.Reason == store.ReasonNeedsRebase {
		return e.State // UNKNOWN; UNCHANGED is for rows that a mapping does not select
	}
	return stateOf(e).String()
}

// displayState is stateName for text, in which tasks have their own names.
func displayState(e ops.Event) string {
	if e.Task != nil {
		return line(e.Task.State, 40)
	}
	return stateName(e)
}

func keyText(key string, unordered bool) string {
	if unordered {
		return "(unordered)"
	}
	return line(key, 40)
}

// reasonOf returns the reason of an entry on one line. That of a completed task is its result.
func reasonOf(e ops.Event) string { return line(e.Reason, 1000) }

// deliveryNote describes an entry's delivery, unless its state implies it.
func deliveryNote(e ops.Event) string {
	switch {
	case e.Delivery == store.DeliveryConfirmed && stateOf(e) != store.Published:
		return "confirmed earlier"
	case e.Delivery == store.DeliveryUnknown && stateOf(e) != store.InHand:
		return "may have been delivered"
	case e.Delivery == store.DeliveryNotRecorded && stateOf(e) == store.Published:
		return "delivery not recorded"
	}
	return ""
}

// standing is a sentence on how an event stands with a destination.
func standing(e ops.Event) string {
	s := displayState(e)
	if w := reasonOf(e); w != "" {
		s += ", " + w
	}
	if note := deliveryNote(e); note != "" {
		s += ", " + note
	}
	if e.DueInSeconds > 0 {
		s += ", in " + age(duration(e.DueInSeconds))
	}
	if e.Attempts > 0 {
		s += ", after " + plural(e.Attempts, "failed attempt", "failed attempts")
	}
	if !e.LastFailure.IsZero() {
		s += ", last failure at " + stamp(e.LastFailure)
	}
	if e.Class != "" {
		s += "\n  " + cause.Describe(e.Class, line(e.Message, 1000))
	}
	return s
}

// blockedBy returns the integer row ID that blocks e, or "". e.BlockedBy also has other types of ID.
func blockedBy(e ops.Event) string { return store.Entry{Reason: e.Reason}.BlockedBy() }

func processNames(processes []ops.Process) string {
	var names []string
	for _, p := range processes {
		names = append(names, p.Kind+" "+line(p.Name, 80))
	}
	return strings.Join(names, ", ")
}
