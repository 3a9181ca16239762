package ops

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// maxTypoDistance is the most characters by which a misspelled type differs from the real one.
const maxTypoDistance = 2

// recentType summarizes the recent events of one type.
type recentType struct {
	filtered       int
	sent           bool
	oldest, newest time.Time
}

// filteredTypes reports the types that a destination may have filtered out by mistake.
func filteredTypes(destination, match string, events []store.Scanned) (findings []Finding) {
	recent := map[string]recentType{}
	for _, e := range events {
		t, known := recent[e.Type]
		if e.Delivery == store.DeliveryFiltered {
			t.filtered++
		}
		if !known || e.CreatedAt.Before(t.oldest) {
			t.oldest = e.CreatedAt
		}
		if e.CreatedAt.After(t.newest) {
			t.newest = e.CreatedAt
		}
		t.sent = t.sent || e.Delivery == store.DeliveryConfirmed
		recent[e.Type] = t
	}
	types := slices.DeleteFunc(slices.Sorted(maps.Keys(recent)), func(name string) bool { return recent[name].filtered == 0 })
	if changed := slices.DeleteFunc(slices.Clone(types), func(name string) bool { return !recent[name].sent }); len(changed) > 0 {
		types = changed // that is better evidence than a resemblance
	}
	for _, name := range types {
		if doubt := filterDoubt(match, name, recent); doubt != "" {
			findings = append(findings, Finding{Code: "events-filtered", Destination: destination, Type: name,
				Message: fmt.Sprintf("the match of %s has filtered out %d of the recent %s events, but %s; the match is now %s", destination, recent[name].filtered, name, doubt, match)}.
				remedy("if that is a mistake, correct the match, reload, and send them",
					previewCommand("replay"+commandOption("destination", destination), "delivery:filtered "+FilterTerm("type", name))))
		}
	}
	return findings[:min(len(findings), maxCauses)]
}

// isAboutTypes reports whether a match treats all events of a type alike.
func isAboutTypes(match string) bool {
	return !slices.ContainsFunc(strings.Fields(match), func(term string) bool { return !strings.HasPrefix(strings.TrimPrefix(term, "!"), "type:") })
}

// filterDoubt returns the evidence that a type was meant to be sent, or "".
func filterDoubt(match, filteredType string, recent map[string]recentType) string {
	if recent[filteredType].sent {
		return "others of this type were delivered"
	}
	for term := range strings.FieldsSeq(match) {
		values, included := strings.CutPrefix(term, "type:")
		for name := range strings.SplitSeq(values, ",") {
			a, b := strings.ToLower(name), strings.ToLower(filteredType)
			listed, seen := recent[name]
			switch {
			case !included:
			case !seen && words.Distance(a, b) <= maxTypoDistance:
				return "no recent event has the type " + name
			case (strings.Contains(a, b) || strings.Contains(b, a)) && recent[filteredType].filtered > 2 && listed.newest.Before(recent[filteredType].oldest):
				return "they may be the renamed " + name + ", which has not occurred since"
			}
		}
	}
	return ""
}
