package setup

import (
	"database/sql"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/adopt/pollquery"
	"github.com/outrider-dev/outrider/internal/app/adopt/statements"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/text/textfile"
)

const maxQueryFile = 256 << 10

// publisherView is what the statements of the existing publisher show.
type publisherView struct {
	Query      *pollquery.Comparison  `json:"query,omitempty"`
	Statistics *statements.Statistics `json:"statistics,omitempty"`
}

// readQuery returns the query of --query with values for all its placeholders, or nil without that flag.
func (c *Adopt) readQuery(t *selection.Table, db *sql.DB, dialect outrider.Dialect, d *dialog) (*pollquery.Query, error) {
	if !t.Given["query"] {
		return nil, nil
	}
	text := c.Query
	if path, isFile := strings.CutPrefix(text, "@"); isFile || text == "-" {
		data, err := t.ReadFlagFile("query", path, maxQueryFile)
		if err != nil {
			return nil, err
		}
		if data, err = textfile.Decode(data); err != nil {
			return nil, command.Usagef("--query %q: %v", c.Query, err)
		}
		text = string(data)
	}
	table, err := pollquery.ReadTable(t.Ctx, db, dialect, c.Table)
	if err != nil {
		return nil, err
	}
	q, err := pollquery.Parse(text, table)
	if err != nil {
		return nil, command.AsUsage(err)
	}
	if d != nil {
		d.bindPlaceholders(q)
	}
	if err := q.RequireValues(); err != nil {
		return nil, command.AsUsage(err)
	}
	return q, q.Check(t.Ctx, db)
}

// infer proposes a mapping. With a query, a first inference finds the roles of the columns that it uses.
func (c *Adopt) infer(t *selection.Table, db *sql.DB, dialect outrider.Dialect, q *pollquery.Query) (*adopt.Report, error) {
	r, err := adopt.Infer(t.Ctx, db, dialect, c.Table, adopt.Facts{Tasks: t.Tasks, HasDestination: c.To != ""})
	if err != nil || q == nil {
		return r, err
	}
	facts := q.Facts(r)
	facts.Tasks, facts.HasDestination = t.Tasks, c.To != ""
	return adopt.Infer(t.Ctx, db, dialect, c.Table, facts)
}

// examinePublisher compares the mapping with the query. Without one, it looks for the query in the
// server's statistics.
func (c *Adopt) examinePublisher(t *selection.Table, db *sql.DB, dialect outrider.Dialect, q *pollquery.Query, r *adopt.Report) (v publisherView, err error) {
	switch {
	case q != nil:
		v.Query = q.Compare(t.Ctx, db, r)
	case !c.Preview:
		table, err := pollquery.ReadTable(t.Ctx, db, dialect, c.Table)
		if err != nil {
			return v, err
		}
		table.FindUnconvertedTimes(r)
		if !c.Check {
			v.Statistics = statements.Read(t.Ctx, db, table)
		}
	}
	return v, nil
}

// write prints YAML comments.
func (v publisherView) write(w io.Writer, check bool) {
	if q := v.Query; q != nil && check {
		fmt.Fprintf(w, "# Rows selected by both the query and the mapping: %d. By the query only: %d. By the mapping only: %d.\n", q.Both, q.OnlyQuery, q.OnlyMapping)
	}
	s := v.Statistics
	if s == nil {
		return
	}
	scope := ""
	if s.Partial {
		scope = " (those of other roles require pg_read_all_stats)"
	}
	switch {
	case s.Unavailable != "":
		fmt.Fprintf(w, "# The publisher's statements cannot be read from %s: %s. To use its query, pass --query.\n", s.Source, output.Line(s.Unavailable, 200))
		return
	case len(s.Statements) == 0:
		fmt.Fprintf(w, "# %s has no statements on this table%s. To use the publisher's query, pass --query.\n", s.Source, scope)
		return
	}
	fmt.Fprintf(w, "# Statements on this table in %s%s:\n", s.Source, scope)
	for _, statement := range s.Statements {
		fmt.Fprintf(w, "#   %s: %s\n", output.Plural(int(statement.Calls), "call", "calls"), elideMiddle(statement.Text, 240))
	}
	if s.Omitted > 0 {
		fmt.Fprintf(w, "#   and %d more\n", s.Omitted)
	}
	if s.Poll != "" {
		fmt.Fprintf(w, "# The publisher probably polls with this query. To use it, run adopt again with this flag, and supply the values in its WHERE clause:\n#   --query %s\n", output.Quote(s.Poll))
	}
}

// elideMiddle shortens a statement, but keeps its end, which has the condition.
func elideMiddle(text string, limit int) string {
	runes := []rune(text)
	if len(runes) <= limit {
		return text
	}
	return string(runes[:limit/4]) + "…" + string(runes[len(runes)-(limit-limit/4-1):])
}
