package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// countExcluded sets Choice.Excludes in the questions that decide which rows are sent.
func (in *inference) countExcluded() {
	t := in.mapping
	if s := t.Status; in.report.asksForMarker() || s != nil && s.Published == "" && t.Delivered != "delete" {
		return // it is not known which rows are finished
	}
	var choices []*Choice // those that the database has to evaluate
	var conditions []string
	for _, q := range slices.Concat(in.report.questions, []Question{in.draft.routine["where"], in.draft.routine["status.pending"]}) {
		for i := range q.Choices {
			c, answered := &q.Choices[i], Facts{Why: map[string]string{}}
			switch {
			case !slices.Contains([]string{"status.pending", "where", "expires_at"}, q.Key), answered.set(q.Key, c.Answer, in.table) != nil:
			case c.Answer == None:
				c.setExcludes(0, in.table)
			case q.Key == "where":
				choices = append(choices, c)
				conditions = append(conditions, in.unfinishedSQL()+" and ("+in.db.Value(rowstore.SQL(answered.Table.Where))+") is not true")
			case q.Key == "expires_at":
				p := newProfile(in.evidence)
				_, past := p.countFuture(p.pending, in.table.Column(answered.Table.ExpiresAt))
				c.setExcludes(int64(past), in.table)
			case t.Status != nil:
				s := t.Status
				others := append(answered.Table.AlsoPending, answered.Table.Status.Pending, s.Publishing, s.Published, s.Discarded)
				excluded := in.table.Rows.Where(func(r sample.Row) bool { return !slices.Contains(others, r.Status(s.Column)) })
				c.setExcludes(int64(len(excluded)), in.table)
			}
		}
	}
	for i, n := range in.table.Count(conditions) {
		choices[i].setExcludes(n, in.table)
	}
}

func (c *Choice) setExcludes(n int64, table *sample.Table) { c.Excludes, c.scope = &n, table.Scope() }

// unfinishedSQL selects the rows that are pending, or that an open question can make pending.
func (in *inference) unfinishedSQL() string {
	switch s := in.mapping.Status; {
	case s == nil:
		return in.evidence.pendingSQL()
	case in.report.asks("status.pending"):
		return "not " + in.evidence.statusAmong(s.Published, s.Discarded, s.Publishing)
	default:
		return in.evidence.statusAmong(append([]string{s.Pending}, in.mapping.AlsoPending...)...)
	}
}

// statusAmong returns a condition that is never NULL, and is valid even for values that the column does not accept.
func (e *evidence) statusAmong(values ...string) string {
	literals := make([]string, len(values))
	for i, value := range values {
		literals[i] = e.db.Literal(e.storedValue(value))
	}
	return "(" + e.statusText() + " in (" + strings.Join(literals, ", ") + "))"
}

// Effect returns the label, and the number of rows that the choice excludes.
func (c Choice) Effect() string {
	if c.Excludes == nil {
		return c.Label
	}
	return strings.TrimPrefix(c.Label+"; excludes "+strings.Replace(countRows(*c.Excludes), " ", " unfinished ", 1)+c.scope, "; ")
}
