package adopt

import (
	"fmt"
	"slices"
	"strings"
)

// overtakenAfter is how many seconds older than a delivered row a failed row must be to appear abandoned.
const overtakenAfter = 3600

// findAbandoned reports pending rows that the previous publisher no longer selects, typically
// because of a condition such as retry_count < 5.
func (l *look) findAbandoned() {
	t := &l.Table
	stale := l.staleCondition()
	if stale == "" || len(l.Questions()) > 0 ||
		l.given && l.number(`select count(*) from (select 1 as x from outbox_row_exceptions limit 1) s`) > 0 { // the relay's own failures look the same
		return
	}
	where := strings.Join(append(l.sendConditions(), stale), " and ")
	query, among := `select count(*) from `+l.table+` where `+where, ""
	if marker, _ := l.marker(); marker == "" || slices.ContainsFunc(l.Finding, func(f Finding) bool { return f.Name == "no-index" }) {
		query, among = `select count(x) from `+l.sample("case when "+where+" then 1 end as x"), l.among()
	}
	n := l.number(query)
	if n == 0 {
		return
	}
	fix := fmt.Sprintf("to keep them back, add abandoned to except after you run: alter table %s add column abandoned boolean; update %[1]s set abandoned = true where %s", l.table, where)
	if s := t.Status; s != nil && s.Failed != "" {
		fix = fmt.Sprintf("to keep them back, run: update %s set %s = %s where %s", l.table, l.quote(s.Column), l.literal(s.Failed), where)
	}
	l.found("abandoned", "the previous publisher appears to have given up on some rows, but they are still pending and will be sent",
		countRows(n)+" with failures, long overtaken or out of attempts"+among, fix)
}

// staleCondition selects rows that failed long ago or reached their own limit. It is "" if the
// table records no failures.
func (l *look) staleCondition() string {
	t := &l.Table
	var failed string
	switch {
	case t.Attempts != "":
		failed = l.quote(t.Attempts) + " > 0"
	case t.Error != "":
		failed = l.quote(t.Error) + " <> ''"
	default:
		return ""
	}
	if limit := l.attemptLimit(); limit != "" && t.Attempts != "" {
		return failed + " and " + l.quote(t.Attempts) + " >= " + l.quote(limit)
	}
	if t.NextAttempt != "" {
		failed += fmt.Sprintf(" and (%s is null or %s > %d)", l.quote(t.NextAttempt), l.age(t.NextAttempt), overtakenAfter)
	}
	if t.CreatedAt != "" {
		newest := l.number(`select min(age) from ` + l.sample("case when "+l.delivered()+" then "+l.age(t.CreatedAt)+" end as age"))
		return fmt.Sprintf("%s and %s > %d", failed, l.age(t.CreatedAt), newest+overtakenAfter)
	}
	if delivered := l.deliveredRows(); len(delivered) > 0 && isNumber(l.column(t.ID)) {
		_, newest := delivered.bounds(t.ID)
		return fmt.Sprintf("%s and %s < %d", failed, l.quote(t.ID), newest)
	}
	return ""
}

// attemptLimit returns a column such as max_retries, or "".
func (l *look) attemptLimit() string {
	for _, c := range l.columns {
		if rest, ok := strings.CutPrefix(plain(c.Name), "max"); ok && isNumber(c) && attemptsRole.names(rest) {
			return c.Name
		}
	}
	return ""
}

// sendConditions select the rows that the relay sends, in a form that an index supports.
func (l *look) sendConditions() (conditions []string) {
	t := &l.Table
	if s := t.Status; s != nil {
		var pending []string
		for _, value := range append([]string{s.Pending}, t.AlsoPending...) {
			if value == "NULL" {
				pending = append(pending, l.quote(s.Column)+" is null")
			} else {
				pending = append(pending, l.quote(s.Column)+" = "+l.literal(value))
			}
		}
		conditions = append(conditions, "("+strings.Join(pending, " or ")+")")
	} else if t.PublishedAt != "" {
		conditions = append(conditions, l.pending())
	}
	for _, name := range t.Except {
		if c := l.column(name); c.Is("truth") {
			conditions = append(conditions, l.quote(name)+" is not true")
		} else {
			conditions = append(conditions, l.quote(name)+" is null")
		}
	}
	return conditions
}

// literal returns a status value as SQL.
func (l *look) literal(value string) string {
	if c := l.column(l.Table.Status.Column); c.Is("truth") && (value == "true" || value == "false") {
		return value
	}
	return l.text(value)
}
