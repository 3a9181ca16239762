package output

import (
	"cmp"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// StateOf returns the state that e.State names.
func StateOf(e ops.Event) store.State {
	state, _ := filter.ParseState(e.State) // an unknown name is store.Unchanged
	return state
}

// StateName returns the name of an event's state that commands print.
func StateName(e ops.Event) string {
	if e.Reason == store.ReasonNeedsRebase {
		return e.State // UNKNOWN; UNCHANGED is for rows that a mapping does not select
	}
	return StateOf(e).String()
}

// DisplayState is StateName for text, in which tasks have their own names.
func DisplayState(e ops.Event) string {
	if e.Task != nil {
		return Line(e.Task.State, 40)
	}
	return StateName(e)
}

// KeyText returns an ordering key for a table cell.
func KeyText(key string, unordered bool) string {
	if unordered {
		return "(unordered)"
	}
	return Line(key, 40)
}

// KeyOf returns the ordering key of an event, or the unique key of a task, for a table cell.
func KeyOf(e ops.Event) string {
	if e.Task != nil {
		return Line(cmp.Or(e.Task.UniqueKey, e.Key, "-"), 40)
	}
	return KeyText(e.Key, e.Unordered)
}

// ReasonOf returns the reason of an entry on one line. That of a completed task is its result.
func ReasonOf(e ops.Event) string { return Line(e.Reason, 1000) }

// DeliveryNote describes an entry's delivery, unless its state implies it.
func DeliveryNote(e ops.Event) string {
	switch {
	case e.Task != nil && e.Task.Superseded:
		return "a newer task has taken its unique key"
	case e.Delivery == store.DeliveryConfirmed && StateOf(e) != store.Published:
		return "confirmed earlier"
	case e.Delivery == store.DeliveryUnknown && StateOf(e) != store.InHand:
		return "may have been delivered"
	case e.Delivery == store.DeliveryNotRecorded && StateOf(e) == store.Published:
		return "delivery not recorded"
	}
	return ""
}

// Standing is a sentence on how an event stands with a destination.
func Standing(e ops.Event) string {
	s := DisplayState(e)
	if w := ReasonOf(e); w != "" {
		s += ", " + w
	}
	if note := DeliveryNote(e); note != "" {
		s += ", " + note
	}
	if e.DueInSeconds > 0 {
		s += ", in " + Age(Duration(e.DueInSeconds))
	}
	if e.Attempts > 0 {
		s += ", after " + Plural(e.Attempts, "failed attempt", "failed attempts")
	}
	if !e.LastFailure.IsZero() {
		s += ", last failure " + When(e.LastFailure)
	}
	if e.Class != "" {
		s += "\n  " + cause.Describe(e.Class, Line(e.Message, 1000))
	}
	return s
}

// ProcessNames lists processes with their kinds.
func ProcessNames(processes []ops.Process) string {
	var names []string
	for _, p := range processes {
		names = append(names, p.Kind+" "+Line(p.Name, 80))
	}
	return strings.Join(names, ", ")
}
