package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// statusInference finds the column that marks a row as delivered, and its values.
type statusInference struct {
	subject
	evidence      *evidence
	picker        *picker
	draft         *draft
	failedAssumed bool // no row has the value of status.failed, so another column may record failures
}

// run maps the status column, or the delivery time of a table without one. Unlike other written
// roles, the marker cannot be omitted, because delivered rows would be sent again. It returns the
// candidates for a delivery time beside the status.
func (si *statusInference) run() []rowstore.Column {
	t, facts := si.mapping, si.draft.facts
	statuses, times := si.candidates()
	if t.PublishedAt != "" {
		times = []rowstore.Column{si.table.Column(t.PublishedAt)}
	}
	switch {
	case t.Status != nil && t.Status.Column != "":
		si.inferValues(si.table.Column(t.Status.Column), times)
		return times
	case t.Status == nil && (t.PublishedAt != "" || t.Delivered == "note"):
		return nil
	case len(statuses) == 0, !si.draft.open("status.column"):
		t.Status, t.AlsoPending = nil, nil
		si.inferTimeMarker(times)
		return nil
	}
	statuses = prefer(statuses, func(c rowstore.Column) bool { return strings.Contains(plain(c.Name), "outbox") })
	statuses = prefer(statuses, si.evidence.hasPublishValues)
	si.inferValues(statuses[0], times)
	if doubt := si.statusDoubt(statuses, times); doubt != "" && !facts.knows("status.pending") {
		si.askForMarker("status.column", doubt, statuses)
		if len(statuses) > 1 {
			si.askForValuesOf(statuses)
		}
		return nil
	}
	return times
}

// inferTimeMarker maps the delivery time of a table that has no status column.
func (si *statusInference) inferTimeMarker(times []rowstore.Column) {
	if len(times) == 0 || !si.draft.open("published_at") {
		return
	}
	times = prefer(times, func(c rowstore.Column) bool { return si.evidence.notDeliveryTime(c) == "" })
	times = prefer(times, func(c rowstore.Column) bool {
		return slices.ContainsFunc(si.table.Indexes, func(x sample.Index) bool { return sqldb.Selects(x.Where, c.Name, "null") })
	})
	switch reason := si.evidence.notDeliveryTime(times[0]); {
	case reason != "":
		si.askForMarker("published_at", times[0].Name+" does not appear to record delivery: "+reason, times[:1])
	case len(times) > 1:
		si.askForMarker("published_at", alternatives(times)+" could record delivery", times)
	default:
		si.mapping.PublishedAt = times[0].Name
		si.draft.explain("published_at", deliveryTimeComment)
	}
}

const deliveryTimeComment = "the relay writes the delivery time"

func (si *statusInference) askForMarker(key, doubt string, columns []rowstore.Column) {
	r := si.draft.report
	r.Finding = append(r.Finding, Finding{"ambiguous-state", "cannot determine which column marks an event as delivered", doubt,
		"set status.column or published_at to the column that your publisher updates, or to " + None})
	q := Question{Key: key, Text: "Which column does your publisher update when it has sent a row?", Evidence: []string{doubt},
		Choices: append(columnChoices(columns), Choice{Answer: None, Label: "none of these"})}
	for _, c := range columns {
		if len(si.table.Rows) > 0 {
			q.Evidence = append(q.Evidence, c.Name+": "+summarize(si.table.Rows, c)+si.table.Scope())
		}
	}
	if len(columns) == 1 && (key == "status.column" || si.evidence.notDeliveryTime(columns[0]) == "") {
		q.Default = yamlValue(columns[0].Name)
	}
	si.draft.ask(q, columns...)
}

// askForHiddenState refuses to treat a table as insert-only while a column may record delivery.
func (si *statusInference) askForHiddenState() {
	t := si.mapping
	if t.Status != nil || t.PublishedAt != "" || t.Delivered != "" || si.draft.report.asksForMarker() {
		return
	}
	columns := si.picker.unused()
	if sentTimeRole.nameScore(t.AvailableAt) > 0 {
		columns = append(columns, si.table.Column(t.AvailableAt))
	}
	keyFor := func(c rowstore.Column) string {
		if c.Is("time") {
			return "published_at"
		}
		return "status.column"
	}
	columns = slices.DeleteFunc(columns, func(c rowstore.Column) bool { return !si.mayHoldState(c) || !si.draft.open(keyFor(c)) })
	if len(columns) == 0 {
		return
	}
	key, doubt := keyFor(columns[0]), alternatives(columns)+" may record delivery"
	si.askForMarker(key, doubt, slices.DeleteFunc(columns, func(c rowstore.Column) bool { return keyFor(c) != key }))
	if key == "status.column" {
		si.askForValues(&rowstore.Status{Column: columns[0].Name}, nil)
	}
}

// candidates returns the candidates for the delivery status and for the time of delivery.
func (si *statusInference) candidates() (statuses, times []rowstore.Column) {
	times = si.picker.pickAll(sentTimeRole, si.picker.asDeliveryTime)
	notTime := ofType(func(c rowstore.Column) bool { return !c.Is("time") && !sample.IsJSON(c) })
	statuses = slices.Concat(si.picker.pickAll(statusRole, notTime), si.picker.pickAll(sentFlagRole, notTime),
		si.picker.pickAll(pendingFlagRole, ofType(func(c rowstore.Column) bool { return c.Is("truth") })))
	if len(statuses)+len(times) == 0 {
		statuses = si.picker.pickAll(statusRole, si.picker.asUnnamedStatus)
	}
	return statuses, times
}

func (si *statusInference) mayHoldState(c rowstore.Column) bool {
	tokens := tokenize(c.Name, vocabulary)
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(tokens, name) })
	}
	switch {
	case sample.IsJSON(c), has("other", "version", "until", "attempt", "attempted", "retry", "lock", "error"):
		return false
	case c.Is("time"), si.table.CanHoldTime(c) && has("time"):
		return c.Null && !c.Touched && !has("create", "occur") && !currentTime.MatchString(si.table.Default(c.Name))
	case c.Is("truth"), has("status", "sent", "pending", "is"), si.table.InPredicate(c) && !has("id", "key"):
		return true
	case has("id", "key", "type", "name", "action", "partition"):
		return false
	}
	values := slices.Concat(c.Words, si.table.Values(c.Name))
	fewCodes := len(values) >= 2 && len(values) <= 5 && (si.table.LeadsIndex(c.Name) || si.table.DefaultValue(c.Name) != "" || values[0] == "0" || c.Length == 1)
	return fewCodes || slices.ContainsFunc(append(values[:min(len(values), 20)], si.table.DefaultValue(c.Name)), func(value string) bool { return stateOf(value) != "" })
}

// statusDoubt returns why the first candidate may be the status of the aggregate, or "".
func (si *statusInference) statusDoubt(statuses, times []rowstore.Column) string {
	if len(statuses) > 1 {
		return alternatives(statuses) + " could hold the delivery status"
	}
	status := statuses[0]
	if publishName.MatchString(plain(status.Name)) || si.evidence.hasPublishValues(status) {
		return ""
	}
	doubt := ""
	delivered := si.evidence.deliveredRows()
	for _, c := range times {
		if si.evidence.notDeliveryTime(c) != "" {
			continue
		}
		if si.evidence.unattempted(si.evidence.pendingRows()).CountSet(c.Name) == 0 && delivered.CountSet(c.Name) == len(delivered) {
			return ""
		}
		doubt = status.Name + " and " + c.Name + " disagree about which rows were delivered"
	}
	return doubt
}
