package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// findDelivered returns the candidates for the delivery status and for the time of delivery.
func (l *look) findDelivered() (statuses, times []rowstore.Column) {
	times = l.pickAll(sentTimeRole, l.asDeliveryTime)
	notTime := ofType(func(c rowstore.Column) bool { return !c.Is("time") && !isJSON(c) })
	statuses = slices.Concat(l.pickAll(statusRole, notTime), l.pickAll(sentFlagRole, notTime),
		l.pickAll(pendingFlagRole, ofType(func(c rowstore.Column) bool { return c.Is("truth") })))
	if len(statuses)+len(times) == 0 {
		statuses = l.pickAll(statusRole, l.asUnnamedStatus)
	}
	return statuses, times
}

// asUnnamedStatus accepts a column of any name if its default, values and index all fit a status.
// SENT is not enough, because it also describes invoices and parcels.
func (l *look) asUnnamedStatus(c rowstore.Column) int {
	if !isText(c) || !l.indexed(c) || stateOf(l.defaultWord(c.Name)) != "pending" {
		return contradicts
	}
	values := slices.Concat(c.Words, l.valuesOf(c.Name))
	if slices.ContainsFunc(values, func(value string) bool { return stateOf(value) == "" }) ||
		!slices.ContainsFunc(values, func(value string) bool { return strings.Contains(plain(value), "publish") }) {
		return contradicts
	}
	return proves
}

// askForHiddenState refuses to treat a table as insert-only while a column may record delivery.
func (l *look) askForHiddenState() {
	t := &l.Table
	if t.Status != nil || t.PublishedAt != "" || l.ambiguous {
		return
	}
	columns := l.unused()
	if sentTimeRole.nameScore(t.AvailableAt) > 0 {
		columns = append(columns, l.column(t.AvailableAt))
	}
	columns = slices.DeleteFunc(columns, func(c rowstore.Column) bool { return !l.mayHoldState(c) })
	if len(columns) == 0 {
		return
	}
	doubt := alternatives(columns) + " may record delivery"
	if columns[0].Is("time") {
		l.Lines = append(l.Lines, l.askForMarker("published_at", doubt))
		return
	}
	l.Lines = append(l.Lines, Line{Key: "status"}, l.askForMarker("  column", doubt))
	l.ask("  pending", "the status of events that are waiting to be sent")
	l.ask("  published", "the status of delivered events")
}

func (l *look) mayHoldState(c rowstore.Column) bool {
	tokens := tokenize(c.Name, vocabulary)
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(tokens, name) })
	}
	switch {
	case isJSON(c), has("other", "version", "until", "attempt", "attempted", "retry", "lock", "error"):
		return false
	case c.Is("time"), l.isTime(c) && has("time"):
		return c.Null && !c.Touched && !has("create", "occur") && !now.MatchString(l.defaultOf(c.Name))
	case c.Is("truth"), has("status", "sent", "pending", "is"), l.inPredicate(c) && !has("id", "key"):
		return true
	case has("id", "key", "type", "name", "action", "partition"):
		return false
	}
	values := slices.Concat(c.Words, l.valuesOf(c.Name))
	fewCodes := len(values) >= 2 && len(values) <= 5 && (l.leads(c.Name) || l.defaultWord(c.Name) != "" || values[0] == "0" || c.Length == 1)
	return fewCodes || slices.ContainsFunc(append(values[:min(len(values), 20)], l.defaultWord(c.Name)), func(value string) bool { return stateOf(value) != "" })
}

// insertOnlyAdvice returns the alternatives to polling a table that does not record delivery.
func (l *look) insertOnlyAdvice() string {
	if l.dialect == outrider.SQLite || l.Table.LargeObjects == "read" || len(l.Table.Except) > 0 { // capture supports none of these
		return "set delivered: delete, or keep the table small"
	}
	mode := "capture: trigger"
	if l.dialect == outrider.Postgres {
		mode = "capture: log (or trigger, without a replication slot)"
	}
	return "if the table is insert-only, add " + mode + " to the source and remove delivered (see docs/guides/capture.md); if your publisher deletes sent rows, set delivered: delete"
}

// findHistory tells of rows that may have been delivered, where nothing says so. Once a relay
// has noted what it delivers, that does.
func (l *look) findHistory(rows int64) {
	t := &l.Table
	if l.ambiguous || t.Status != nil || t.PublishedAt != "" || t.Delivered == "delete" || rows == 0 ||
		l.given && l.number(`select count(*) from (select 1 as x from outbox_row_done limit 1) s`) > 0 {
		return
	}
	evidence := "the table has " + countRows(rows)
	if l.Rows > 0 {
		evidence += " or more"
	}
	l.found("history", "delivered and undelivered rows cannot be distinguished: from: earliest sends all existing rows, and any other setting skips them all", evidence,
		"map the column that records delivery as status or published_at; if there is none, delete the delivered rows before starting the relay")
}

// leftOut is a note of the columns that the mapping does not have: what was not understood is
// among them.
func (l *look) leftOut() []string {
	names := slices.Concat(named(&l.Table), l.Table.Except)
	if l.Table.Status != nil {
		names = append(names, l.Table.Status.Column)
	}
	for _, header := range l.Table.HeaderColumns {
		names = append(names, header[strings.IndexByte(header, '=')+1:])
	}
	var out []string
	for _, c := range l.columns {
		if !slices.Contains(names, c.Name) {
			out = append(out, c.Name)
		}
	}
	if len(out) == 0 {
		return nil
	}
	return []string{"Unmapped columns: " + strings.Join(out, ", ") + ". Verify that none of them is the delivery status or the ordering key."}
}

// named are the columns that lines of the mapping name, but for a state and what keeps rows back.
func named(t *rowstore.Table) []string {
	return append([]string{t.ID, t.EventID, t.AggregateType, t.AggregateID, t.Type, t.Key, t.Payload, t.ContentType, t.Headers, t.CreatedAt, t.AvailableAt,
		t.PublishedAt, t.Attempts, t.Error, t.Result, t.NextAttempt, t.ClaimedBy, t.ClaimedAt, t.Version}, t.Order...)
}
