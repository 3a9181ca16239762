package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// FailureHeadline counts the FAILED rows of all destinations, and names their main cause.
// It is empty unless several destinations have some, because one finding then says as much.
func (o Overview) FailureHeadline() string {
	var total store.Count
	var names []string
	for _, d := range o.Status.Destinations {
		if d.Failed.N > 0 {
			total, names = total.Add(d.Failed), append(names, d.Name)
		}
	}
	if len(names) <= 1 {
		return ""
	}
	const maxNames = 3
	destinations := fmt.Sprint(len(names), " destinations")
	if slices.Sort(names); len(names) <= maxNames {
		destinations = strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
	}
	return rowsText(total, destinations, o.Status.Tasks, "has", "have") + " failed" + o.mainCause("", total)
}

// mainCause returns a clause on the most common error of a destination's FAILED rows, or of all. It is empty if
// no error repeats. Groups count together if the clause omits what separates them, such as a response body.
func (o Overview) mainCause(destination string, failed store.Count) string {
	type tally struct {
		text  string
		count store.Count
	}
	var main tally
	tallies := map[string]tally{}
	for _, g := range o.Failures.Groups {
		if destination != "" && g.Destination != destination {
			continue
		}
		text := o.briefFailure(g)
		key := cause.Group(text)
		t := tallies[key]
		t = tally{cmp.Or(t.text, text), t.count.Add(g.Count)}
		if tallies[key] = t; t.count.N > main.count.N && text != "" {
			main = t
		}
	}
	switch {
	case main.count.N <= 1:
		return ""
	case main.count == failed:
		return ": " + main.text
	}
	main.count.Estimate = main.count.Estimate || o.Failures.Omitted > 0
	return ", " + countText(main.count) + " of them with one error: " + main.text
}

// briefFailure describes the error of a group in one short line. It omits the text of the database, which can quote a row.
func (o Overview) briefFailure(g FailureGroup) string {
	switch {
	case errtext.IsDatabaseClass(g.Class):
		return g.Class
	case o.Status.Tasks:
		return cause.Describe(g.Class, cause.Detail(handlerError(g.Class, g.Message, o.hidesResponses)))
	}
	return cause.Describe(g.Class, briefError(cause.Summary(g.Message)))
}

// supersededAdvice is for FAILED tasks that a redrive would leave out.
var supersededAdvice = Advice{Category: "unknown", Remedy: "newer tasks have taken their unique keys, so discard them",
	Text: "Newer tasks have taken the unique keys of these tasks, so a redrive leaves them out. Discard them, or retry one by its ID if it must run as well."}

// onlySuperseded reports whether all FAILED tasks are known to be superseded.
func (o Overview) onlySuperseded(failed store.Count) bool {
	var n int64
	for _, g := range o.Failures.Groups {
		n += g.Superseded
	}
	return !failed.Estimate && n == failed.N
}
