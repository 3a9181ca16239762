package query

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// RowCount is a number of rows, and the ID of one of them.
type RowCount struct {
	Count   int64
	Example string
}

// Comparison has the rows that a condition selects, the rows that a relay would send now, and their overlap.
type Comparison struct{ Both, OnlyCondition, OnlyMapping RowCount }

// CompareCondition counts the rows of a Comparison with one statement in a read-only transaction.
func CompareCondition(ctx context.Context, db *sqldb.DB, spec mapping.Spec, condition string) (c Comparison, err error) {
	selected, err := sqldb.ParseFragment(db.Kind(), condition)
	if err != nil {
		return c, err
	}
	m, err := mapping.Compile(ctx, db, spec)
	if err != nil {
		return c, err
	}
	if m.Delivered == mapping.ByNote { // another publisher does not know which rows a relay has sent
		m.Where = m.Where.WithoutDoneTable()
	}
	due := dueNow(m)
	if m.Where.Claimed != "" && m.ClaimedAt != "" {
		due = fmt.Sprintf(`%s or %s and %s < %s - %d`, due, m.Where.Claimed+m.Where.Owned, m.Times.WaitMicros(m.ClaimedAt), m.Now(), m.StuckAfter.Microseconds())
	}
	verb := `select`
	if deadline, ok := ctx.Deadline(); ok && db.Kind() == outrider.MySQL { // these servers continue after the client has left
		limit := time.Until(deadline) + time.Second
		verb = fmt.Sprintf(`/*M! set statement max_statement_time=%.0f for */ select /*+ max_execution_time(%d) */`, limit.Seconds(), limit.Milliseconds())
	}
	tx, err := db.Pool.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return c, err
	}
	defer tx.Rollback() // there is nothing to commit
	sides := [...]*RowCount{1: &c.OnlyCondition, 2: &c.OnlyMapping, 3: &c.Both}
	err = db.On(ctx, tx).Rows(func(r *sql.Rows) error {
		var side int
		var rows RowCount
		if err := r.Scan(&side, &rows.Count, &rows.Example); err != nil {
			return err
		}
		if side > 0 { // a condition with a volatile clock can change its result
			*sides[side] = rows
		}
		return nil
	}, verb+` case when `+selected.SQL+` then 1 else 0 end + case when `+due+` then 2 else 0 end as outrider_side, count(*), min(`+m.Keys.DoneID()+`)
		from `+m.Quoted+` where `+selected.SQL+` or `+due+` group by 1`)
	return c, err
}
