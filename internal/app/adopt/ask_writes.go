package adopt

import (
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// deliveryWrite is a column that the publisher may set when it has sent a row.
type deliveryWrite struct {
	column rowstore.Column
	value  string // "" if it is unknown
	likely bool   // the rows or the column's name support it
}

// askForWrites asks about further columns that the publisher may set when it has sent a row.
func (f *filterQuestions) askForWrites() {
	t := f.mapping
	if t.Status == nil && t.PublishedAt == "" || t.Delivered == "delete" {
		return
	}
	q := Question{Key: "on_delivery", Text: "Does your publisher set other columns when it has sent a row?"}
	var columns []rowstore.Column
	all, likely := map[string]string{}, map[string]string{}
	unmapped := f.unmappedWrites()
	for _, w := range slices.Concat(unmapped, f.resets(), f.releasedLeases()) {
		columns, q.Evidence = append(columns, w.column), append(q.Evidence, f.profile.describeByState(w.column))
		if w.value == "" {
			continue
		}
		if all[w.column.Name] = w.value; w.likely {
			likely[w.column.Name] = w.value
		}
		q.Choices = append(q.Choices, Choice{Answer: flowMap(map[string]string{w.column.Name: w.value})})
	}
	if len(likely) > 1 && len(likely) < len(all) {
		q.Choices = append(q.Choices, Choice{Answer: flowMap(likely)})
	}
	if len(all) > 1 {
		q.Choices = append(q.Choices, Choice{Answer: flowMap(all)})
	}
	if len(all) == 0 {
		q.Text += ` Write {COLUMN: VALUE}, where VALUE can be "NULL" or {sql: "..."}.`
	}
	if len(likely) > 0 && !slices.ContainsFunc(unmapped, func(w deliveryWrite) bool { return likely[w.column.Name] == "" }) {
		q.Default = flowMap(likely)
	}
	q.routine = len(unmapped)+len(likely) == 0
	q.offer(Choice{Answer: None, Label: "leave them unchanged"})
	f.draft.ask(q, columns...)
}

// releasedLeases returns the unmapped columns of a claim that are set only in undelivered rows.
func (f *filterQuestions) releasedLeases() (writes []deliveryWrite) {
	if !f.publishes() || len(f.profile.delivered) == 0 {
		return nil
	}
	for _, c := range f.unmapped {
		if nameHas(c.Name, "lock", "claim") && c.Null && !c.Generated && f.profile.delivered.CountPresent(c.Name) == 0 && f.profile.distinct(c) > 0 {
			writes = append(writes, deliveryWrite{c, "NULL", true})
		}
	}
	return writes
}

func (f *filterQuestions) unmappedWrites() (writes []deliveryWrite) {
	t := *f.mapping
	t.Where = "" // a column in the condition can also be written
	mapped := mappedColumns(&t, f.table.Columns)
	for _, c := range f.table.Columns {
		if mapped[c.Name] || c.Generated || c.Touched || f.draft.facts.Ignored[c.Name] != "" {
			continue
		}
		if value, written := f.deliveryValue(c); written {
			writes = append(writes, deliveryWrite{c, value, !f.isState(c) || f.mirrorsMarker(c)})
		}
	}
	return writes
}

// resets returns the columns for failures and claims that a publisher may also write on delivery.
// The relay leaves them unchanged then.
func (f *filterQuestions) resets() (writes []deliveryWrite) {
	t, p := f.mapping, f.profile
	if !f.evidence.needsConfirmation() || len(p.delivered) == 0 || !f.publishes() {
		return nil
	}
	attempts := t.Attempts
	if attempts == "" && len(f.evidence.counters) > 0 && mentions(t.Where, f.evidence.counters[0]) { // it is unmapped for that reason
		attempts = f.evidence.counters[0]
	}
	var first int64 // the attempts of a row that was sent at once
	if len(p.fresh) > 0 && p.delivered.CountSet(attempts) == len(p.delivered) {
		if first = 1; t.AttemptsCount != "claims" {
			writes = append(writes, deliveryWrite{f.table.Column(attempts), rowstore.SQL(f.db.Identifier(attempts) + " + 1"), true})
		}
	}
	retried := slices.ContainsFunc(p.delivered, func(r sample.Row) bool { return r.Integer(attempts) > first })
	for _, name := range []string{t.Error, t.NextAttempt, t.ClaimedBy, t.ClaimedAt} {
		c := f.table.Column(name)
		datesDelivery := name == t.ClaimedAt && t.PublishedAt == "" // retention reads it
		if c.Null && p.delivered.CountPresent(name) == 0 && !datesDelivery {
			writes = append(writes, deliveryWrite{c, "NULL", retried || name == t.ClaimedBy || name == t.ClaimedAt || len(p.fresh) > 0 && p.fresh.CountPresent(name) == len(p.fresh)})
		}
	}
	return writes
}

// deliveryValue reports whether the publisher may write a column on delivery, and the value if known.
func (f *filterQuestions) deliveryValue(c rowstore.Column) (value string, written bool) {
	p := f.profile
	switch {
	case p.empty(c) && len(p.delivered) > 0, nameHas(c.Name, "lock", "claim", "until"):
		return "", false
	case c.Is("time") || f.db.Dialect == outrider.SQLite && isText(c) && nameHas(c.Name, "time"):
		if len(p.delivered) > 0 && (p.repeats(c, f.table.Column(f.mapping.CreatedAt)) || p.delivered.CountSet(c.Name) < len(p.delivered)) {
			return "", false
		}
		named := updateName.MatchString(c.Name) || nameHas(c.Name, "sent") && c.Null
		return rowstore.SQL(f.currentTimeSQL(c)), named || len(p.delivered) > 0 && p.setByPublisher(c)
	case !f.isState(c):
		return "", false
	case len(p.delivered) == 0:
		return "", true
	}
	if value = countValues(p.delivered, c.Name)[0].value; !isOffered(c, value) {
		value = ""
	}
	return value, p.changesOnDelivery(c)
}

var updateName = regexp.MustCompile(`(?i)updat|modif|changed`)

// currentTimeSQL returns the current time as the application would store it in a column.
func (s subject) currentTimeSQL(c rowstore.Column) string {
	zone := s.zone()
	switch dialect := s.db.Dialect; {
	case dialect == outrider.SQLite:
		return "current_timestamp"
	case dialect == outrider.Postgres && c.Is("naive"):
		return "now() AT TIME ZONE " + s.db.ZoneLiteral(zone)
	case dialect == outrider.Postgres:
		return "now()"
	case !c.Is("naive"):
		return "now(6)"
	case zone == "UTC":
		return "utc_timestamp(6)"
	}
	return "convert_tz(utc_timestamp(6), '+00:00', " + s.db.ZoneLiteral(zone) + ")"
}
