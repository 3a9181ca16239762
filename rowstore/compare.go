package rowstore

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/query"
)

// Comparison relates the rows that a SQL condition selects to those that a relay would send now.
type Comparison struct {
	// Both, OnlyCondition and OnlyMapping are disjoint.
	Both, OnlyCondition, OnlyMapping RowCount
}

// RowCount is a number of rows.
type RowCount struct {
	Count int64
	// Example is the ID of one row, or "" if there is none.
	Example string
}

// CompareCondition evaluates another publisher's pending condition and the mapping in one read-only
// snapshot. A relay would send the due rows and those with an expired claim. Delivery state in the
// relay's own tables is not considered. Never build the condition from untrusted input.
func CompareCondition(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table, condition string) (Comparison, error) {
	c, err := query.CompareCondition(ctx, sqldb.New(pool, kind, sqldb.Options{Prefix: mapping.AdoptedPrefix}), t.spec(), condition)
	if err != nil {
		return Comparison{}, fmt.Errorf("compare rows of table %s: %w", t.Name, err)
	}
	return Comparison{Both: RowCount(c.Both), OnlyCondition: RowCount(c.OnlyCondition), OnlyMapping: RowCount(c.OnlyMapping)}, nil
}
