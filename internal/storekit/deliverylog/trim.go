package deliverylog

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/override"
)

const (
	// trimWindow is how many records one statement examines.
	trimWindow = 500
	// maxTrimWindows bounds each of the two passes of Trim.
	maxTrimWindows = 100
)

// Trimmer is how Trim reaches the database.
type Trimmer struct {
	Read, Write Conn
	// Existing returns those of some row IDs that have an event. It is called only for
	// IDs that are not integers.
	Existing func(ctx context.Context, rows []string) ([]string, error)
}

// Trim removes records none of whose events exist, however these were deleted. It starts
// at the lowest IDs, which retention deletes first. It then continues a pass over the other
// records, which finds those behind events that are kept longer.
func (t *Table) Trim(ctx context.Context, db Trimmer) error {
	t.trimming.Lock()
	defer t.trimming.Unlock()
	a, err := t.refresh(ctx, db.Read)
	if err != nil || !a.read || !a.remove {
		return err
	}
	next, more, err := t.trimFrom(ctx, db, math.MinInt64, trimWindow/2)
	if err == nil && more {
		if t.trimBegun {
			next = max(next, t.trimCursor)
		}
		t.trimCursor, t.trimBegun, err = t.trimFrom(ctx, db, next, 1)
	}
	if err != nil {
		return fmt.Errorf("remove the delivery records of deleted events: %w", err)
	}
	return nil
}

// trimFrom continues while each window has at least enough records to remove.
func (t *Table) trimFrom(ctx context.Context, db Trimmer, from int64, enough int) (next int64, more bool, err error) {
	for range maxTrimWindows {
		examined, obsolete, err := t.obsolete(ctx, db, from)
		if err == nil {
			err = t.remove(ctx, db.Write, obsolete)
		}
		if err != nil || len(examined) < trimWindow || examined[trimWindow-1].FirstID == math.MaxInt64 {
			return 0, false, err
		}
		if from = examined[trimWindow-1].FirstID; len(obsolete) == 0 {
			from++ // a whole window can have the same FirstID
		}
		if len(obsolete) < enough {
			break
		}
	}
	return from, true, nil
}

// obsolete reads one window of records, and returns those whose events do not exist.
func (t *Table) obsolete(ctx context.Context, db Trimmer, from int64) (examined, obsolete []Record, err error) {
	var rows []string
	err = db.Read(ctx, func(row override.Row) error {
		var r Record
		var needed bool
		err := row.Scan(&r.FirstID, &r.LastID, &r.Nonce, &r.Row, &needed)
		if examined = append(examined, r); r.Row != "" {
			rows = append(rows, r.Row)
		}
		if !needed || r.Row != "" {
			obsolete = append(obsolete, r)
		}
		return err
	}, `select first_id, last_id, nonce, row_id, `+t.neededSQL()+t.bind(` from `+t.Name+` d where source = ? and first_id >= ? order by first_id, nonce limit ?`),
		t.Source, from, trimWindow)
	if err == nil && t.Dialect == outrider.MySQL && !t.TextIDs {
		obsolete, err = t.emptyRanges(ctx, db.Read, obsolete)
	}
	if err != nil || len(rows) == 0 {
		return examined, obsolete, err
	}
	if rows, err = db.Existing(ctx, rows); err != nil {
		return nil, nil, err
	}
	return examined, slices.DeleteFunc(obsolete, func(r Record) bool { return r.Row != "" && slices.Contains(rows, r.Row) }), nil
}

// neededSQL returns a condition that holds only if an event of the record d exists. MySQL scans the
// whole table for each correlated range, so it looks up only the first ID, and emptyRanges does the rest.
func (t *Table) neededSQL() string {
	events := `exists (select 1 from ` + t.Events + ` e where e.` + t.IDColumn
	switch {
	case t.TextIDs:
		return `false`
	case t.Dialect == outrider.MySQL:
		return events + ` = d.first_id)`
	}
	return events + ` between d.first_id and d.last_id)`
}

// emptyRanges removes from records those that have an event in their range of IDs.
func (t *Table) emptyRanges(ctx context.Context, read Conn, records []Record) ([]Record, error) {
	var probes []string
	for i, r := range records {
		if r.Row == "" && r.LastID > r.FirstID {
			probes = append(probes, fmt.Sprintf(`(select %d from %s where %s between %d and %d limit 1)`, i, t.Events, t.IDColumn, r.FirstID, r.LastID))
		}
	}
	if len(probes) == 0 {
		return records, nil
	}
	occupied := make([]bool, len(records))
	err := read(ctx, func(row override.Row) error {
		var i int
		err := row.Scan(&i)
		occupied[i] = true
		return err
	}, strings.Join(probes, ` union all `))
	if err != nil {
		return nil, err
	}
	var empty []Record
	for i, r := range records {
		if !occupied[i] {
			empty = append(empty, r)
		}
	}
	return empty, nil
}

// remove deletes records, which are in ascending order.
func (t *Table) remove(ctx context.Context, c Conn, records []Record) error {
	if len(records) == 0 {
		return nil
	}
	args := []any{t.Source, records[0].FirstID, records[len(records)-1].FirstID}
	for i := range trimWindow { // one prepared statement for all lengths
		args = append(args, records[min(i, len(records)-1)].Nonce)
	}
	nonces := strings.Repeat(`, ?`, trimWindow)[2:]
	return c(ctx, nil, t.bind(`delete from `+t.Name+` where source = ? and first_id between ? and ? and nonce in (`+nonces+`)`), args...)
}

// PurgeDestination is DeleteDestination with a bounded number of records in each statement.
func (t *Table) PurgeDestination(ctx context.Context, db Trimmer, destination string) error {
	const window = 10 * trimWindow
	a, err := t.access(ctx, db.Read)
	if err != nil || !a.read {
		return err
	}
	for from := int64(math.MinInt64); ; {
		var n, last int64
		err := db.Read(ctx, func(r override.Row) error { return r.Scan(&n, &last) }, t.bind(`select count(*), coalesce(max(first_id), 0) from (
			select first_id from `+t.Name+` where source = ? and first_id >= ? order by first_id limit ?) sample`), t.Source, from, window)
		if err != nil || n == 0 {
			return err
		}
		err = db.Write(ctx, nil, t.bind(`delete from `+t.Name+` where source = ? and first_id between ? and ? and destination = ?`), t.Source, from, last, destination)
		if err != nil || n < window || last == math.MaxInt64 {
			return err
		}
		from = last + 1
	}
}
