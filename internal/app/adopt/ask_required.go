package adopt

import (
	"cmp"
	"slices"

	"github.com/outrider-dev/outrider"
)

// askForOrder asks if the relay would refuse the order. It has no default, because the table cannot
// show whether its IDs ascend, or whether the consumers tolerate ties.
func (in *inference) askForOrder() {
	t := in.mapping
	if in.worker.wanted || in.report.Tasks || in.report.asks("order") || in.draft.reasons["order"] == yourAnswer {
		return
	}
	refusal := t.CheckOrder(in.db.Dialect, in.table.Columns)
	if refusal == nil {
		return
	}
	q := Question{Key: "order", Text: "Which columns order the events of a key?", Evidence: []string{refusal.Error()}}
	if len(t.Order) > 0 && in.db.Dialect == outrider.Postgres {
		q.offer(Choice{Answer: flowList(t.Order...), Label: "after you have changed the table"})
	}
	q.offer(Choice{Answer: flowList(append(slices.Clip(t.Order), t.ID)...), Label: "if " + t.ID + " is random, so is the order that it decides"})
	in.draft.add(q)
}

// inferDiscarded gives discarded rows a status value of their own if the column accepts any text.
// Otherwise it offers the published value among the assumptions. That question is not required,
// because its only usual answer is less safe than none.
func (in *inference) inferDiscarded() {
	const key = "status.discarded"
	t, s := in.mapping, in.mapping.Status
	if s == nil || t.Delivered == "delete" || !in.draft.open(key) {
		return
	}
	c, like := in.table.Column(s.Column), cmp.Or(s.Published, s.Pending)
	value := spellLike("discarded", like)
	taken := slices.Concat([]string{s.Pending, s.Publishing, s.Published, s.Failed}, t.AlsoPending, t.IgnoreStatus)
	free := c.Is("text") && len(c.Words)+len(in.table.CheckValues(c.Name)) == 0 && (c.Length == 0 || c.Length >= len(value))
	switch {
	case slices.Contains(in.report.Missing, "status.column"):
		s.Discarded = value
	case free && stateOf(like) != "" && !in.draft.facts.Exact && !slices.Contains(taken, value) && len(in.table.RowsWith(c.Name, value)) == 0:
		s.Discarded = value
		in.draft.explain(key, "written only by outrider skip and discard; the application must accept it")
	case s.Published != "":
		in.draft.ask(Question{Key: key, Text: "Which status does a row get when an operator discards it?", routine: true,
			Choices: []Choice{{Answer: yamlValue(s.Published), Label: "the application's queries count the row as delivered"}}})
		in.report.Assumptions = append(in.report.Assumptions, in.draft.assume(key, "no value of "+s.Column+" marks a discarded row, so a discard requires --as-published", None))
	}
}

// inferTextZone sets the zone of SQLite times that no declared type shows to be timestamps.
func (in *inference) inferTextZone() {
	t := in.mapping
	texts := len(in.evidence.timeColumns("text")) > 0 || slices.Contains(in.report.Missing, "claimed_at")
	if in.db.Dialect == outrider.SQLite && texts && t.Zone == "" && in.draft.open("zone") {
		t.Zone = "UTC"
		in.draft.explain("zone", "assumed for times without an offset, as SQLite's date functions write them")
	}
}
