package pollquery

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// timeout limits each statement, because the table is in use.
const timeout = 30 * time.Second

// Check returns an error if the database refuses the query's condition. It reads no row.
func (q *Query) Check(ctx context.Context, pool *sql.DB) error {
	condition, err := sqldb.ParseFragment(q.table.Dialect, q.Condition())
	if err != nil {
		return fmt.Errorf("invalid condition in the query: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tx, err := pool.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return err
	}
	defer tx.Rollback() // there is nothing to commit
	table := q.table.quote(q.table.Name)
	if q.table.Schema != "" {
		table = q.table.quote(q.table.Schema) + "." + table
	}
	db := sqldb.New(pool, q.table.Dialect, sqldb.Options{})
	if err := db.On(ctx, tx).Rows(nil, `select 1 as outrider_check from `+table+` where `+condition.SQL+` limit 0`); err != nil {
		return outrider.WithHint(fmt.Errorf("the database refuses the query's condition %s: %w", q.Condition(), err), sqlHint)
	}
	return nil
}

// Comparison counts the rows that the query's condition selects and those that the mapping would send.
type Comparison struct {
	Condition   string `json:"condition"`
	Both        int64  `json:"both"`
	OnlyQuery   int64  `json:"only_query"`
	OnlyMapping int64  `json:"only_mapping"`
}

// Compare adds a note or a finding on how the report's mapping agrees with the query. It returns nil
// if it could not compare them.
func (q *Query) Compare(ctx context.Context, pool *sql.DB, r *adopt.Report) *Comparison {
	report := func(name, what, evidence, fix string) {
		r.Finding = append(r.Finding, adopt.Finding{Name: name, What: what, Evidence: evidence, Fix: fix})
	}
	const unchecked, again = "the mapping was not compared with the query", "run adopt again with -c FILE, --check and --query"
	q.table.FindUnconvertedTimes(r)
	for _, question := range r.Questions() {
		onlyExtends := question.Key == "status.pending" && r.Table.Status != nil && r.Table.Status.Pending != ""
		if question.Key == "published_at" || strings.HasPrefix(question.Key, "status.") && !onlyExtends {
			report("query-unchecked", unchecked, question.Key+" is required", "complete the file, and "+again)
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := rowstore.CompareCondition(ctx, pool, q.table.Dialect, r.Present(), q.table.convertNow(q.Condition(), r.LocalNow))
	if err != nil {
		report("query-unchecked", unchecked, err.Error(), "correct the cause, and "+again)
		return nil
	}
	fix := "compare status.pending, where, except and the time columns with the query"
	if rows := c.OnlyCondition; rows.Count > 0 {
		report("query-unsent", "the query selects rows that the relay would not send", describe(rows), fix)
	}
	if rows := c.OnlyMapping; rows.Count > 0 {
		report("query-extra", "the relay would send rows that the query does not select", describe(rows), fix)
	}
	switch {
	case c.OnlyCondition.Count+c.OnlyMapping.Count > 0:
	case c.Both.Count == 0:
		r.Notes = append(r.Notes, "Neither the query nor the mapping selects a row now, so their agreement on pending rows is untested.")
	case slices.ContainsFunc(r.Finding, func(f adopt.Finding) bool { return f.Name == adopt.HeldBack }):
		r.Notes = append(r.Notes, "The query and the mapping agree on which rows are due, but the relay would not send all of them now; see "+adopt.HeldBack+".")
	default:
		r.Notes = append(r.Notes, "The query and the mapping select the same rows now: "+describe(c.Both)+".")
	}
	return &Comparison{Condition: q.Condition(), Both: c.Both.Count, OnlyQuery: c.OnlyCondition.Count, OnlyMapping: c.OnlyMapping.Count}
}

func describe(rows rowstore.RowCount) string {
	if rows.Count == 1 {
		return "1 row, with ID " + rows.Example
	}
	return fmt.Sprintf("%d rows, such as ID %s", rows.Count, rows.Example)
}
