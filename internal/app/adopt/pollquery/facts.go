package pollquery

import (
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/rowstore"
)

// maxAge is the limit of min_age and stuck_after.
const maxAge = 168 * time.Hour

const fromQuery = "from the query: "

// translation turns the conditions of a query into mapping keys.
type translation struct {
	*Query
	guess rowstore.Table // inferred without the query; it tells which role a column has
	tasks bool           // the rows are tasks
	facts adopt.Facts
	where []tokens // the conditions that no other key expresses
}

// Facts returns what the query shows about the publisher. guess is the report that was inferred
// without the query. All placeholders must have values.
func (q *Query) Facts(guess *adopt.Report) adopt.Facts {
	tr := &translation{Query: q, guess: guess.Present(), tasks: guess.Tasks, facts: adopt.Facts{Why: map[string]string{}}}
	if guess.Preset == "" {
		tr.facts.Partial = []string{"status.pending", "where", "except", "order"}
	}
	if q.deletes {
		tr.facts.Table.Delivered, tr.facts.Why["delivered"] = "delete", "the query deletes the rows that it takes"
	}
	for _, condition := range tr.translateMarker(guess.Questions()) {
		if !tr.translateTime(condition) && !tr.translateExclusion(condition) && !tr.translateLimit(condition) {
			tr.keep(condition)
		}
	}
	if len(tr.where) > 0 {
		if guess.Preset != "" { // a library also filters rows after it has read them
			library, _ := tokenize(guess.Table.Where, q.table.Dialect) // the mapping's check reports invalid SQL
			tr.where = append(library.conjuncts(), tr.where...)
		}
		tr.facts.Table.Where, tr.facts.Why["where"] = joinConditions(tr.where), "from the query; other rows are not sent, but retention deletes those that are finished"
		tr.facts.ConvertWhere = q.table.convertNow
		for _, c := range q.table.timesComparedWithClock(tr.facts.Table.Where) {
			tr.facts.ComparedWithNow = append(tr.facts.ComparedWithNow, c.Name)
		}
	}
	tr.translateClaim()
	tr.translateOrder()
	tr.protectWhere()
	tr.reportUnused()
	return tr.facts
}

func (tr *translation) explain(key string, condition tokens) {
	tr.facts.Why[key] = fromQuery + condition.String()
}

func (tr *translation) report(name, what, evidence, fix string) {
	tr.facts.Findings = append(tr.facts.Findings, adopt.Finding{Name: name, What: what, Evidence: evidence, Fix: fix})
}

// keep adds a condition to where. It reports a constant that the publisher probably computes for each poll.
func (tr *translation) keep(condition tokens) {
	tr.where = append(tr.where, condition)
	if condition.mentions(tr.table) {
		tr.report("query-other-rows", "where reads other rows of the table, so a row can wait for them without limit, and is not reported as late", condition.String(),
			"verify that an index supports the subquery, because every poll evaluates it")
	}
	for _, comparison := range condition.comparisons() {
		operators := []string{"<", "<=", ">", ">="}
		column, bound := tr.table.column(comparison.before(operators...)), uncast(comparison.after(operators...))
		if last := bound.at(len(bound) - 1); column == nil || len(bound) > 2 || last.kind != text && last.kind != number {
			continue
		}
		if column.Is("time") || slices.Contains([]string{tr.guess.ID, tr.guess.CreatedAt, tr.guess.NextAttempt, tr.guess.AvailableAt, tr.guess.ClaimedAt}, column.Name) {
			tr.report("query-constant", "where contains a fixed time or ID, but the publisher probably computes a new one for each poll", comparison.String(),
				"write a time relative to current_timestamp in --query; for a cursor that skips the rows of earlier polls, pass its initial value")
		}
	}
}

// translateExclusion maps "not cancelled" and "deleted_at is null" to except.
func (tr *translation) translateExclusion(condition tokens) bool {
	test, ok := tr.table.valueTest(condition)
	if !ok || test.negated || slices.Contains(tr.contentColumns(), test.column.Name) || test.column.Name == tr.guess.PublishedAt {
		return false
	}
	unset := []string{null}
	if isFlag(test.column) { // except lets NULL pass
		if unset = []string{"false"}; test.column.Null {
			unset = append(unset, null)
		}
	}
	if !slices.Equal(test.values, unset) {
		return false
	}
	tr.facts.Table.Except = appendNew(tr.facts.Table.Except, test.column.Name)
	tr.explain("except."+test.column.Name, condition)
	return true
}

func (tr *translation) contentColumns() []string {
	g := tr.guess
	return []string{g.ID, g.EventID, g.AggregateType, g.AggregateID, g.Type, g.Key, g.Topic, g.Payload, g.Headers, g.ContentType}
}

// translateTime maps a comparison with the current time to next_attempt, available_at, expires_at or min_age.
func (tr *translation) translateTime(condition tokens) bool {
	test, ok := tr.table.timeTest(condition)
	if !ok {
		return false
	}
	t, name := &tr.facts.Table, test.column.Name
	skipsNull := test.column.Null && !test.orNull
	switch {
	case test.past && name == tr.guess.CreatedAt && test.age > 0 && test.age <= maxAge && t.MinAge == 0:
		t.MinAge = test.age
		tr.explain("min_age", condition)
		return true
	case test.age != 0:
		return false
	case test.past && name == tr.guess.NextAttempt:
		if skipsNull && t.NextAttempt == "" { // where cannot exclude NULL, because the relay writes it for a manual retry
			tr.report("query-null", "the query skips rows whose "+name+" is NULL, but the relay sends them", condition.String(),
				"if the application sets "+name+" to NULL to stop a row, remove next_attempt and add this condition to where")
		}
		t.NextAttempt = name
		tr.explain("next_attempt", condition)
		return true
	case test.past && name == tr.guess.AvailableAt:
		t.AvailableAt = name
		tr.explain("available_at", condition)
	case !test.past && name != tr.guess.CreatedAt && t.ExpiresAt == "":
		t.ExpiresAt = name
		tr.explain("expires_at", condition)
	default:
		return false
	}
	if skipsNull {
		notNull, _ := tokenize(tr.table.quote(name)+" is not null", tr.table.Dialect) // the name is quoted
		tr.where = append(tr.where, notNull)
	}
	return true
}

// protectWhere keeps the relay from writing a column that the query only reads. A row that stopped
// matching after a failed attempt would be neither sent nor reported as FAILED.
func (tr *translation) protectWhere() {
	g := tr.guess
	for _, role := range [][2]string{{"attempts", g.Attempts}, {"error", g.Error}, {"next_attempt", g.NextAttempt}, {"claimed_at", g.ClaimedAt}, {"claimed_by", g.ClaimedBy}} {
		key, name := role[0], role[1]
		if name == "" || tr.facts.Why[key] != "" || !reads(tr.where, name) && !slices.Contains(tr.facts.Table.Except, name) {
			continue
		}
		tr.facts.None = append(tr.facts.None, key)
		tr.facts.Notes = append(tr.facts.Notes, "Column "+name+" is not mapped as "+key+", because the query's condition reads it. A failed attempt would otherwise exclude the row without marking it FAILED.")
	}
}

// reads reports whether one of the conditions refers to a column.
func reads(conditions []tokens, column string) bool {
	return slices.Concat(conditions...).hasName(column)
}

// reportUnused reports the expressions of the select list, and the assignments that no key expresses.
func (tr *translation) reportUnused() {
	t, unused := tr.facts.Table, slices.Clone(tr.computed)
	for _, lock := range tr.locks {
		tr.report("query-lock", "the mapping takes no named locks; Outrider's own claims keep its instances from taking the same row", lock.String(),
			"verify that the lock has no other purpose, such as to run one row of a group at a time")
	}
	for i, name := range tr.assigned {
		if name != t.ClaimedAt && name != t.ClaimedBy && (name != statusColumn(t) || t.Status.Publishing == "") {
			unused = append(unused, "set "+name+" = "+tr.values[i].String())
		}
	}
	if len(unused) > 0 {
		tr.report("query-unused", "parts of the query were not used for the mapping", strings.Join(unused, "; "),
			"if an expression is part of the message, map it with {sql: ...}; if a sent row must keep an assigned value, add it to on_delivery")
	}
}

func statusColumn(t rowstore.Table) string {
	if t.Status == nil {
		return ""
	}
	return t.Status.Column
}
