package adopt

import (
	"errors"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
)

// fromKey belongs to the destination, not to the mapping.
const fromKey = "from"

// NeedsFrom reports whether the destination must state from, because the rows do not show whether they were sent.
func (r *Report) NeedsFrom() bool {
	return !r.Tasks && r.Table.NotesDeliveries()
}

// askForFrom asks whether the existing rows are sent. The question has no default, because one
// answer repeats the events that another publisher has sent, and the other loses those that it has not.
func (in *inference) askForFrom() {
	r, rows := in.report, len(in.table.Rows)
	if rows == 0 || !r.NeedsFrom() || !r.HasMessages() {
		return
	}
	count := countRows(int64(rows))
	if rows >= sample.MaxRows {
		count += " or more"
	}
	q := Question{Key: fromKey, Text: "Does the destination need the rows that the table has at the first start?",
		Evidence: []string{"the table has " + count + ", and no column shows which were sent"},
		Choices:  []Choice{{Answer: "now", Label: "skip them all"}, {Answer: "earliest", Label: "send them all, including those that your publisher has sent"}}}
	if r.Table.Where != "" || r.asks("where") {
		q.Evidence = append(q.Evidence, "earliest sends only the rows that where selects; if those are the unsent ones, now would lose them")
	}
	if r.asks("delivered") || r.asksForMarker() {
		q.Evidence = append(q.Evidence, "this applies only to delivered: note; otherwise, remove this key")
	}
	in.draft.ask(q)
}

func (f *Facts) setFrom(answer string) error {
	if answer != "earliest" && answer != "now" {
		return errors.New("expected earliest or now")
	}
	f.from = answer
	return nil
}

// FromLines returns the line for a destination's from, or nothing if the table needs none.
func (r *Report) FromLines() []Line {
	switch i := slices.IndexFunc(r.questions, func(q Question) bool { return q.Key == fromKey }); {
	case !r.NeedsFrom():
		return nil
	case i >= 0:
		return []Line{r.questions[i].line()}
	case r.facts.from != "":
		return []Line{{Key: fromKey, Value: r.facts.from, Why: yourAnswer}}
	case len(r.table.Rows) > 0:
		return nil
	}
	return []Line{{Key: fromKey, Value: "earliest", Why: "the table is empty; this sends the rows that are inserted before the first start, and now skips them"}}
}
