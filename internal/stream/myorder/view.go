// Package myorder gives the events of a MySQL or MariaDB outbox positions, such that no event ever
// appears at or below the last position that a reader has seen.
//
// A [Sequencer] assigns positions. A [View] is a committed state of the order; it maps row IDs to
// positions, and [Read] reads events by position. README.md has the design.
package myorder

import (
	"cmp"
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

const (
	// Shift is the number of bits by which the ID of an event that is not late is shifted to give
	// its position. Late events take the positions in between.
	Shift = 16
	// MaxID is the highest row ID that can have a position.
	MaxID = 1<<(63-Shift) - 1

	slotMask = 1<<Shift - 1
)

// A View is a committed state of the order. It is immutable, and stays valid as the order advances:
// an event that has no position in a View gets a position above its End.
type View struct {
	// End is the last position that has been assigned.
	End int64
	// High is the ID above which no row has a position.
	High int64
	// LastLate is the position of the last late event, or 0.
	LastLate int64
	// Converted is the destination that the row layout served before the conversion, or "".
	Converted string
	// Halted is the reason why the order cannot advance until Rebase is called, or "".
	Halted string

	gaps                  gaps
	stored                bool // outbox_stream has its row
	epoch, version, token int64
	top                   row   // the highest ID that has a position; below High after a slot overflowed
	newestAt              int64 // the latest creation time of an event that has a position
	haltedID              int64
	warning               string
}

// A row is the ID of an event and its creation time in microseconds.
type row struct{ id, at int64 }

// Load reads the current View with one statement.
func Load(q sqldb.Querier) (View, error) { return load(q, 0) }

// load skips the gaps below an ID, where the table may have many deleted rows that await purge.
func load(q sqldb.Querier, from int64) (v View, err error) {
	var g gap
	var open gaps
	dest := []any{&v.End, &v.High, &v.LastLate, &v.Converted, &v.Halted, &v.epoch, &v.version, &v.token,
		&v.top.id, &v.top.at, &v.newestAt, &v.haltedID, &v.warning, &g.first, &g.last, &g.step}
	// The rows of the gaps do not repeat the state, whose texts can be long.
	gapDest := slices.Concat(slices.Repeat([]any{ignored{}}, len(dest)-3), dest[len(dest)-3:])
	err = q.Rows(func(r *sql.Rows) error {
		if err := r.Scan(gapDest...); err != nil {
			return err
		}
		if g.last != 0 {
			open = append(open, g)
			return nil
		}
		v.stored = true
		return r.Scan(dest...)
	}, `select end_position, high, last_late, converted, halted, epoch, version, token,
			top_id, top_at, newest_at, halted_id, warning, 0, 0, 0 from outbox_stream where singleton = 1
		union all select null, null, null, null, null, null, null, null, null, null, null, null, null, first_id, last_id, step
		from outbox_stream_gaps where first_id >= ?`, from)
	if v.stored {
		slices.SortFunc(open, func(a, b gap) int { return cmp.Compare(a.first, b.first) })
		v.gaps = open
	}
	return v, err
}

// Pending reports whether a row with this ID has no position in v.
func (v View) Pending(id int64) bool { return id > v.High || v.gaps.has(id) }

// Complete returns the highest ID up to which every row has a position in v.
func (v View) Complete() int64 {
	if len(v.gaps) > 0 {
		return v.gaps[0].first - 1
	}
	return v.High
}

// Gaps returns the number of open gaps.
func (v View) Gaps() int { return len(v.gaps) }

// pendingSQL returns the condition of Pending for an ID column. It can use the primary key.
func (v View) pendingSQL(column string) string {
	if len(v.gaps) == 0 {
		return fmt.Sprintf("(%s > %d)", column, v.High)
	}
	return fmt.Sprintf("(%s > %d or %s)", column, v.High, v.gaps.condition(column))
}

// PositionSQL returns the position in v of the row with the ID in a qualified column, such as e.id.
// It is NULL for a pending row. It is valid for the IDs from first to last; see StatementEnd.
func (v View) PositionSQL(column string, first, last int64) string {
	v.gaps = v.gaps.within(first, last)
	return positionSQL(v.pendingSQL(column), column)
}

// StoredPositionSQL is PositionSQL for the order that is stored when the statement runs. It needs no
// View, but reads all gaps for each row.
func StoredPositionSQL(column string) string {
	return positionSQL(fmt.Sprintf(`%[1]s > coalesce((select high from outbox_stream where singleton = 1), 0) or exists (
		select 1 from outbox_stream_gaps og where %[1]s between og.first_id and og.last_id
			and (og.step = 0 or (%[1]s - og.first_id + 1) %% og.step <> 0))`, column), column)
}

func positionSQL(pending, column string) string {
	return fmt.Sprintf(`(case when %s then null else coalesce((select ol.position from outbox_stream_late ol where ol.id = %[2]s), %[2]s * %[3]d) end)`,
		pending, column, 1<<Shift)
}

// Positions returns the position in v of each ID that is not pending. It does not check that the
// rows exist.
func (v View) Positions(q sqldb.Querier, ids []int64) (map[int64]int64, error) {
	positions := make(map[int64]int64, len(ids))
	var maybeLate []int64
	for _, id := range ids {
		if v.Pending(id) {
			continue
		}
		positions[id] = id << Shift
		if id<<Shift < v.LastLate {
			maybeLate = append(maybeLate, id)
		}
	}
	if len(maybeLate) == 0 {
		return positions, nil
	}
	err := q.Rows(func(r *sql.Rows) error {
		var id, position int64
		err := r.Scan(&id, &position)
		positions[id] = position
		return err
	}, `select id, position from outbox_stream_late where id in (`+list(maybeLate)+`)`)
	return positions, err
}
