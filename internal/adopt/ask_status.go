package adopt

import (
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// askForValues asks for the status values that are missing or only assumed, and about rows whose
// value may mean that they are still to be sent.
func (si *statusInference) askForValues(s *rowstore.Status, remarks map[string]string) {
	c := si.table.Column(s.Column)
	evidence := []string{s.Column + ": the table has no rows"}
	if len(si.table.Rows) > 0 {
		evidence = []string{s.Column + ": " + summarize(si.table.Rows, c) + si.table.Scope()}
	}
	others := si.unmappedValues(s)
	choices := func(assumed string, fits func(string) bool) (choices []Choice, likely string) {
		if assumed != "" {
			likely = yamlValue(assumed)
			choices = []Choice{{Answer: likely}}
		}
		for _, value := range others {
			if fits(value) {
				choices = append(choices, Choice{Answer: yamlValue(value)})
			}
		}
		return choices, likely
	}
	mayWait := func(value string) bool { return mayBePending(value) || stateOf(value) == "pending" }

	q := Question{Key: "status.pending", Text: "Which status do rows have while they wait to be sent or retried?", Evidence: evidence}
	if s.Pending == "" || si.onlyAssumed(remarks["pending"]) {
		q.Choices, q.Default = choices(s.Pending, mayWait)
	} else {
		q.Default = settingOf(q.Key).format(si.mapping)
		q.Choices = []Choice{{Answer: q.Default}}
	}
	retried := si.retriedChoices(s, slices.DeleteFunc(slices.Clone(others), func(value string) bool { return !mayWait(value) && !isFailure(value) }))
	if q.Choices = append(q.Choices, retried...); s.Pending == "" || si.onlyAssumed(remarks["pending"]) || len(retried) > 0 {
		si.draft.ask(q)
	}
	if si.mapping.Delivered != "delete" && (s.Published == "" || si.onlyAssumed(remarks["published"])) {
		q = Question{Key: "status.published", Text: "Which status does your publisher set when it has sent a row?", Evidence: evidence}
		q.Choices, q.Default = choices(s.Published, func(value string) bool { return mayBePending(value) || stateOf(value) == "published" })
		if len(si.table.RowsWith(s.Column, s.Published)) == 0 {
			q.Choices = append(q.Choices, Choice{Answer: None, Label: "it deletes the row"})
		}
		si.draft.ask(q)
	}
	if s.Failed == "" && s.Pending != "" && s.Published != "" {
		q = Question{Key: "status.failed", Text: "Which status do rows have that your publisher has given up on?", Evidence: evidence}
		if q.Choices, _ = choices("", func(value string) bool { return value != "NULL" && !slices.Contains(heldBack, plain(value)) }); len(q.Choices) > 0 {
			if len(q.Choices) == 1 {
				q.Default = q.Choices[0].Answer
			}
			q.Choices = append(q.Choices, Choice{Answer: None, Label: "the relay records failures in its own table"})
			si.draft.ask(q)
		}
	}
}

// onlyAssumed reports whether a remark marks a value that needs confirmation. The usual values need
// none beside a column named published_at, which uses the same vocabulary.
func (si *statusInference) onlyAssumed(remark string) bool {
	usual := remark == unseenValue && slices.ContainsFunc(si.table.Columns, func(c rowstore.Column) bool { return plain(c.Name) == "publishedat" })
	return strings.HasPrefix(remark, "assumed") && !usual
}

// unmappedValues returns the values that rows have and the status does not name. If a required
// value is missing, it adds those that the column's definition allows.
func (si *statusInference) unmappedValues(s *rowstore.Status) (values []string) {
	for _, x := range countValues(si.table.Rows, s.Column) {
		values = append(values, x.value)
	}
	if s.Pending == "" || s.Published == "" {
		values = slices.Concat(values, si.table.Column(s.Column).Words, si.table.CheckValues(s.Column))
	}
	named := slices.Concat([]string{s.Pending, s.Publishing, s.Published, s.Failed, s.Discarded}, si.mapping.AlsoPending, si.mapping.IgnoreStatus)
	var others []string
	for _, value := range values {
		if simpleValue.MatchString(value) && !slices.Contains(named, value) && !slices.Contains(others, value) && len(others) < maxStates {
			others = append(others, value)
		}
	}
	return others
}

// retriedChoices returns the pending lists that include further values.
func (si *statusInference) retriedChoices(s *rowstore.Status, others []string) (choices []Choice) {
	if s.Pending == "" || s.Published == "" {
		return nil
	}
	with := func(values ...string) string {
		return flowList(slices.Concat([]string{s.Pending}, si.mapping.AlsoPending, values)...)
	}
	for _, value := range others {
		choices = append(choices, Choice{Answer: with(value)})
	}
	if len(others) > 1 {
		choices = append(choices, Choice{Answer: with(others...)})
	}
	if isFailure(s.Failed) && si.failedRowsWait(s) {
		choices = append(choices, Choice{Answer: with(s.Failed), Label: "failed rows are retried; in a file, also remove status.failed"})
	}
	return choices
}

// failedRowsWait reports whether the publisher may retry the rows that have the failed status.
func (si *statusInference) failedRowsWait(s *rowstore.Status) bool {
	e, failed := si.evidence, si.table.RowsWith(s.Column, s.Failed)
	retry, current := e.retryTimeColumn(), float64(time.Now().Unix())
	scheduled := func(r sample.Row) bool { at, _ := r.Seconds(retry); return at > current+1 }
	pollsOnlyPending := func(x sample.Index) bool {
		return selects(x.Where, s.Column, s.Pending) && !selects(x.Where, s.Column, s.Failed)
	}
	switch pending := si.table.RowsWith(s.Column, s.Pending); {
	case slices.ContainsFunc(failed, scheduled):
		return true
	case len(failed) == 0, slices.ContainsFunc(si.table.Indexes, pollsOnlyPending), len(e.unattempted(pending)) < len(pending), len(si.mapping.AlsoPending) > 0:
		return false // retries have another status
	case len(e.counters) == 0:
		return retry == "" || failed.CountPresent(retry) > 0
	}
	return len(e.mayHaveAttemptsLeft(failed, e.counters[0])) > 0
}

// askForDelivered asks how to record delivery in a table that has no column for it.
func (in *inference) askForDelivered() {
	t := in.mapping
	if t.Status != nil || t.PublishedAt != "" || in.report.asksForMarker() || !in.draft.open("delivered") {
		return
	}
	t.Delivered = "note"
	in.draft.ask(Question{Key: "delivered", Text: "What happens to a row once it is sent?", Default: "note",
		Evidence: []string{"no column records delivery, and the table has " + countRows(int64(len(in.table.Rows))) + in.table.Scope()},
		Choices:  []Choice{{Answer: "delete", Label: "the relay deletes it"}, {Answer: "note", Label: "it stays, and the relay stores its id in its own table"}}})
}
