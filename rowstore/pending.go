package rowstore

import (
	"slices"
	"strings"
)

// pendingValues returns the status values that mean "to be sent".
func (e *events) pendingValues() []string {
	return append([]string{e.Status.Pending}, e.AlsoPending...)
}

// isAny returns the condition that the status is one of the values.
func (e *events) isAny(values []string) string {
	if len(values) == 1 {
		return e.is(values[0])
	}
	var literals []string
	for _, value := range values {
		if value != "NULL" {
			literals = append(literals, e.word(value))
		}
	}
	in := e.col(e.Status.Column) + ` in (` + strings.Join(literals, `, `) + `)`
	if slices.Contains(values, "NULL") {
		return `(` + in + ` or ` + e.is("NULL") + `)`
	}
	return in
}

// pendingRanges splits the pending condition by status value. An index on the status returns the
// rows of one value in order; the combined condition would sort the whole backlog.
func (e *events) pendingRanges() []string {
	if len(e.AlsoPending) == 0 {
		return []string{e.pending}
	}
	var ranges []string
	for _, value := range e.pendingValues() {
		where := e.is(value)
		for _, name := range e.Except {
			where += ` and ` + e.unset(e.columns[name])
		}
		ranges = append(ranges, where)
	}
	return ranges
}

// pendingQuery selects the first pending rows, in one statement and so from one snapshot.
type pendingQuery struct {
	where    string // further conditions, beginning with " and "
	byTime   string // a time column that takes precedence over the table's order
	timeOnly bool   // leave rows with the same byTime unordered
	records  bool   // provide all columns of a record, not only those of the order
	stored   bool   // sort times as they are stored, which an ordinary index supports
}

// firstPending returns the part of the query that follows FROM, and its arguments.
func (e *events) firstPending(q pendingQuery, limit int) (from string, args []any) {
	var sorted []*Column
	if q.byTime != "" {
		sorted = append(sorted, e.columns[q.byTime])
	}
	if !q.timeOnly {
		sorted = append(append(sorted, e.order...), e.id)
	}
	orderBy := func(table string) string {
		terms := make([]string, len(sorted))
		for i, c := range sorted {
			if terms[i] = table + `.` + e.col(c.Name); !q.stored {
				terms[i] = strings.Join(e.sortTerms(c, terms[i]), `, `)
			}
		}
		return ` order by ` + strings.Join(terms, `, `) + ` limit ?`
	}
	if len(e.AlsoPending) == 0 {
		return e.scan + ` where ` + e.pending + q.where + orderBy(e.table), []any{limit}
	}
	columns := e.made
	if !q.records {
		names := make([]string, len(sorted))
		for i, c := range sorted {
			names[i] = e.col(c.Name)
		}
		slices.Sort(names)
		columns = strings.Join(slices.Compact(names), `, `)
	}
	var branches []string
	for _, where := range e.pendingRanges() {
		branches = append(branches, `select * from (select `+columns+` from `+e.scan+` where `+where+q.where+orderBy(e.table)+`) branch`)
	}
	return `(` + strings.Join(branches, ` union all `) + `) merged` + orderBy(`merged`), slices.Repeat([]any{limit}, len(branches)+1)
}

// undelayed is the pendingQuery condition for rows without available_at.
func (e *events) undelayed() string {
	if e.AvailableAt == "" {
		return ``
	}
	return ` and ` + e.col(e.AvailableAt) + ` is null`
}

// lockPending locks the first pending task that meets the further conditions in where, and
// returns its time in the column since.
func (q *Tasks) lockPending(t *tx, order, where string, args ...any) (id place, at int64, err error) {
	var ids []place
	for _, status := range q.pendingRanges() {
		found, since, err := q.first(t, q.since, order, status+where, args...)
		if err != nil {
			return "", 0, err
		}
		if found != "" {
			ids, id, at = append(ids, found), found, since
		}
	}
	if len(ids) < 2 {
		return id, at, nil
	}
	in, list := q.in(ids)
	return q.first(t, q.since, order, in, list...)
}
