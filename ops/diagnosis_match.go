package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

const (
	// matchSample is the number of recent rows on which a match is checked.
	matchSample = 200
	// maxTypoDistance is the most characters by which a misspelled type differs from the real one.
	maxTypoDistance = 2
)

// checkMatches reports the types that a destination may have filtered out by mistake. Such events are in no backlog.
func (q *Queries) checkMatches(ctx context.Context, s store.Status) (findings []Finding, _ error) {
	settings := q.settings(ctx, s)
	for _, d := range s.Destinations {
		match := settings.match(d.Name)
		if match == "" || !isAboutTypes(match) {
			continue
		}
		page, err := q.scan(ctx, store.ScanParams{Destination: d.Name, Descending: true, Limit: matchSample})
		if err != nil {
			return findings, err
		}
		filtered, sent := map[string]int{}, map[string]bool{}
		for _, e := range page.Events {
			if e.Delivery == store.DeliveryFiltered {
				filtered[e.Type]++
			}
			sent[e.Type] = sent[e.Type] || e.Delivery == store.DeliveryConfirmed
		}
		types := slices.Sorted(maps.Keys(filtered))
		if changed := slices.DeleteFunc(slices.Clone(types), func(name string) bool { return !sent[name] }); len(changed) > 0 {
			types = changed // that is better evidence than a resemblance
		}
		for _, name := range types {
			if doubt := filterDoubt(match, name, sent); doubt != "" {
				findings = append(findings, Finding{Code: "events-filtered", Destination: d.Name, Type: name,
					Message: fmt.Sprintf("the match of %s has filtered out %d of the recent %s events, but %s; the match is now %s", d.Name, filtered[name], name, doubt, match),
					Fix: "if that is a mistake, correct the match, reload, and send them: " +
						previewCommand("replay"+commandOption("destination", d.Name), "delivery:filtered "+FilterTerm("type", name))})
			}
		}
	}
	return findings[:min(len(findings), maxCauses)], nil
}

// isAboutTypes reports whether a match treats all events of a type alike.
func isAboutTypes(match string) bool {
	return !slices.ContainsFunc(strings.Fields(match), func(term string) bool { return !strings.HasPrefix(strings.TrimPrefix(term, "!"), "type:") })
}

// filterDoubt returns the evidence that a type was meant to be sent, or "". sent has an entry for each recent type.
func filterDoubt(match, filteredType string, sent map[string]bool) string {
	if sent[filteredType] {
		return "others of this type were delivered"
	}
	for term := range strings.FieldsSeq(match) {
		values, included := strings.CutPrefix(term, "type:")
		for name := range strings.SplitSeq(values, ",") {
			if _, seen := sent[name]; included && !seen && words.Distance(strings.ToLower(name), strings.ToLower(filteredType)) <= maxTypoDistance {
				return "no recent event has the type " + name
			}
		}
	}
	return ""
}
