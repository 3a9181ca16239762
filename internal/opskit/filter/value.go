package filter

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// syntax describes the values of a field.
type syntax struct {
	separator string // "*" in patterns, ".." in ranges
	convert   func(parts []string) (value, bool)
	expected  string
}

func syntaxOf(field string) syntax {
	const aTime = "an age (90s, 2h, 7d), a date (2026-01-31) or a time (2026-01-31T09:00:00Z)"
	switch field {
	case "state":
		return syntax{"*", stateValue, "a state (" + strings.Join(stateNames[1:], ", ") + ", expired)"}
	case "delivery":
		return syntax{"*", deliveryValue, "confirmed, filtered, not_delivered, unknown or not_recorded"}
	case "id", "row", "origin":
		return syntax{"..", idValue, "an ID or an ascending range such as 100..200, 100.. or ..200"}
	case "since":
		return syntax{"..", sinceValue, aTime}
	case "until":
		return syntax{"..", untilValue, aTime}
	case "created", "failed":
		return syntax{"..", periodValue, "a date or a range EARLIER..LATER, where each end is empty, " + aTime}
	case "error":
		return syntax{"*", substringValue, "text to search for"}
	case "class":
		return syntax{"*", lowerValue, "an error class such as timeout"}
	}
	return syntax{"*", patternValue, `a value ("" is the empty value)`}
}

var stateNames = [...]string{
	store.Unchanged: "unknown", store.Pending: "pending", store.InHand: "publishing", store.Published: "published",
	store.Waiting: "waiting", store.Scheduled: "scheduled", store.Failed: "failed", store.Discarded: "discarded",
	store.Excluded: "excluded",
}

// StateName returns the name of a state in filters.
func StateName(s store.State) string {
	if int(s) >= len(stateNames) {
		s = store.Unchanged
	}
	return stateNames[s]
}

// taskStates has the names under which the states of tasks are displayed.
var taskStates = map[string]store.State{
	"queued": store.Pending, "retrying": store.Waiting, "running": store.InHand, "completed": store.Published, "canceled": store.Discarded,
}

// TaskStateName returns the name of a task's state for display, in lower case.
func TaskStateName(s store.State) string {
	for name, state := range taskStates {
		if state == s {
			return name
		}
	}
	return StateName(s)
}

// ParseState is the inverse of StateName and TaskStateName. It ignores case.
func ParseState(name string) (store.State, bool) {
	if s, ok := taskStates[strings.ToLower(name)]; ok {
		return s, true
	}
	i := slices.Index(stateNames[:], strings.ToLower(name))
	return store.State(max(i, 0)), i >= 0
}

func stateValue(parts []string) (value, bool) {
	if strings.EqualFold(parts[0], "expired") {
		return value{text: "expired", state: store.Unchanged, expired: true}, len(parts) == 1
	}
	s, ok := ParseState(parts[0])
	return value{text: StateName(s), state: s}, ok && len(parts) == 1
}

func deliveryValue(parts []string) (value, bool) {
	v, _ := lowerValue(parts)
	return v, len(parts) == 1 && slices.Contains([]store.Delivery{
		store.DeliveryConfirmed, store.DeliveryFiltered, store.DeliveryNone, store.DeliveryUnknown, store.DeliveryNotRecorded,
	}, store.Delivery(parts[0]))
}

func patternValue(parts []string) (value, bool) {
	return value{text: Pattern(parts).String(), pattern: parts}, true
}

func lowerValue(parts []string) (value, bool) {
	for i := range parts {
		parts[i] = strings.ToLower(parts[i])
	}
	return patternValue(parts)
}

// substringValue rejects the empty string, which would select every error.
func substringValue(parts []string) (value, bool) {
	v, _ := lowerValue(parts)
	v.pattern = slices.Concat(Pattern{""}, v.pattern, Pattern{""})
	return v, len(parts) > 1 || parts[0] != ""
}

func idValue(parts []string) (value, bool) {
	if all := strings.Join(parts, ""); all == "" || len(parts) > 2 || !Storable(parts[0]) || !Storable(all) {
		return value{}, false
	}
	if len(parts) == 1 {
		return value{text: Quote(parts[0]), id: parts[0]}, true
	}
	v := value{text: quoteBound(parts[0]) + ".." + quoteBound(parts[1]), from: parts[0], to: parts[1]}
	return v, v.from == "" || v.to == "" || CompareRows(v.from, v.to) <= 0
}

func quoteBound(s string) string {
	switch {
	case s == "":
		return ""
	case strings.Contains(s, "."):
		return strconv.Quote(s)
	}
	return Quote(s)
}

func (v *value) hasRow(row string) bool {
	if v.id != "" {
		return sameID(v.id, row)
	}
	return (v.from == "" || CompareRows(v.from, row) <= 0) && (v.to == "" || CompareRows(row, v.to) <= 0)
}

// sameID ignores case only in UUIDs.
func sameID(a, b string) bool { return strings.EqualFold(a, b) && foldUUID(a) == foldUUID(b) }

func foldUUID(s string) string {
	if id, err := outrider.ParseID(s); err == nil {
		return id
	}
	return s
}

// CompareRows orders row IDs: numerically if both are integers, otherwise as text.
func CompareRows(a, b string) int {
	x, errA := strconv.ParseInt(a, 10, 64)
	y, errB := strconv.ParseInt(b, 10, 64)
	if errA == nil && errB == nil {
		return cmp.Compare(x, y)
	}
	return strings.Compare(foldUUID(a), foldUUID(b))
}
