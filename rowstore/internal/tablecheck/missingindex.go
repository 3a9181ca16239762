package tablecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// slowRows is the estimated number of rows from which scans are shared.
	slowRows = 100_000
	// estimateInterval is how soon a process notices that a table has grown.
	estimateInterval = 10 * time.Minute
)

// MissingIndex knows whether a table is slow for lack of an index on its status, and explains it.
type MissingIndex struct {
	o       *state.Outbox
	missing bool
	size    atomic.Pointer[tableSize] // nil unless missing
}

type tableSize struct {
	rows         int64
	concurrently bool // CREATE INDEX accepts that option
	read         time.Time
}

// estimate reads the size of a table that lacks the index, unless it has done so recently.
func (x *MissingIndex) estimate(ctx context.Context) error {
	if last := x.size.Load(); !x.missing || last != nil && time.Since(last.read) < estimateInterval {
		return nil
	}
	o, size, concurrently := x.o, tableSize{read: time.Now()}, `false`
	if o.Kind() == outrider.Postgres {
		concurrently = `exists (select from pg_class where relkind = 'r' and oid = to_regclass(` + o.Literal(o.Quoted) + `))`
	}
	if err := o.DB.Row(ctx, []any{&size.rows, &size.concurrently}, `select `+sqldb.EstimateRows(o.Dialect, o.Name)+`, `+concurrently); err != nil {
		return fmt.Errorf("estimate the size of table %s: %w", o.Name, o.DB.Explain(err))
	}
	x.size.Store(&size)
	return nil
}

// Slow reports whether the table lacks the index, and is large enough for that to matter.
func (x *MissingIndex) Slow() bool { return x.missing && x.size.Load().rows >= slowRows }

// Explain adds the statement for the index to a timeout on a slow table.
func (x *MissingIndex) Explain(err error) error {
	if !x.Slow() || !isTimeout(err) || outrider.Hint(err) != "" {
		return err
	}
	return outrider.WithHint(err, "table "+x.o.Name+" has no index on its status, so all its rows are read; "+x.fix())
}

func isTimeout(err error) bool {
	const queryCanceled = "57014"
	return errors.Is(err, context.DeadlineExceeded) || err != nil && sqldb.SQLState(err) == queryCanceled
}

// warn logs the missing index if the table is large, and reports whether it has.
func (x *MissingIndex) warn() bool {
	rows := x.size.Load().rows
	if rows <= sqldb.LargeTable {
		return false
	}
	x.o.Log.Warn("reading the whole table, because no index selects its claimed and failed rows",
		"code", "index-missing", "table", x.o.Name, "estimated_rows", rows, "hint", x.fix())
	return true
}

// fix has the same statement as the finding of outrider adopt.
func (x *MissingIndex) fix() string {
	o := x.o
	first := []string{o.Status.Column, o.AvailableAt}
	if o.HasWorkers() {
		first = []string{o.Status.Column, o.DueColumn(), o.AvailableAt}
	}
	_, terms := o.ClaimIndex(o.Dialect)
	if terms == nil {
		for _, column := range slices.Concat(NonEmpty(first...), o.Order, []string{o.ID}) {
			if !slices.Contains(terms, o.Quote(column)) {
				terms = append(terms, o.Quote(column))
			}
		}
	}
	name := o.Quote(strings.NewReplacer(".", "_", `"`, "", "`", "").Replace(cmp.Or(o.ConfiguredName, o.Name)) + "_by_status")
	if x.size.Load().concurrently {
		name = "concurrently " + name
	}
	return fmt.Sprintf("run this, and then restart relays and workers: create index %s on %s (%s)", name, o.Quoted, strings.Join(terms, ", "))
}
