package mapping

import (
	"database/sql"
	"maps"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
)

// DerivesStampedIDs reports whether a row of an adopted table can have an event ID with a stamp.
func (t *Table) DerivesStampedIDs() bool {
	stored := t.Columns[t.EventID]
	return !t.Builtin && t.IDColumn.Class == sqldb.Integer && (stored == nil || stored.Nullable)
}

// stampSQL returns the expression for the stamp of a row, or "" if the table needs none. See rowid.NewNumber.
//
// The stamp is the creation time together with the aggregate ID, which distinguishes the rows that
// cloned shards create in the same second. A row without a creation time has a hash of its aggregate
// ID, type and payload instead. Sent event IDs depend on the result, so it must not change between releases.
func stampSQL(t *Table, times *Times) string {
	if !t.DerivesStampedIDs() {
		return ``
	}
	hash := func(settings ...string) string {
		names := []string{t.ID}
		for _, setting := range settings {
			names = append(names, t.sql.columnsOf(setting)...)
		}
		slices.Sort(names)
		var columns []*sqldb.Column
		for _, name := range slices.Compact(names) {
			if c := t.Columns[name]; c != nil && (name == t.ID || !c.AutoUpdated && !c.Class.IsTime() && !t.IsControlColumn(name)) {
				columns = append(columns, c)
			}
		}
		return hashColumns(t, columns, "")
	}
	stamp := hash(t.AggregateID, t.Type, t.Payload)
	if t.HasFixedCreationTime() {
		if !t.Columns[t.CreatedAt].Nullable { // only an invalid time needs a substitute, so the payload need not be read
			stamp = hash(t.AggregateID)
		}
		combine := map[outrider.Dialect]string{outrider.Postgres: ` # `, outrider.MySQL: ` ^ `, outrider.SQLite: ` || `}[t.Kind()]
		stamp = `coalesce((` + times.WallMicros(t.CreatedAt, t.Quote(t.CreatedAt)) + `)` + combine + hash(t.AggregateID) + `, ` + stamp + `)`
	}
	if t.Kind() == outrider.SQLite {
		return stamp
	}
	return `(` + stamp + ` & ` + strconv.FormatInt(rowid.StampMask, 10) + `)`
}

// Named returns the condition for the rows that have one of some row IDs or event IDs, or "" if
// none can. number is the outbox's number.
func (m *Mapping) Named(q sqldb.Querier, number int64, ids ...string) (where string, args []any, err error) {
	r, unfinished := m.Records, m.Where.Unfinished
	stamped := r.Stamp != `` && rowid.IsStamped(number)
	derived := map[[16]byte]int64{}
	byRow := map[any][][16]byte{}
	for _, id := range ids {
		switch u, isUUID := rowid.ParseUUID(id); {
		case !isUUID || r.table.IDColumn.Class != sqldb.Integer:
		case !stamped:
			derived[u] = rowid.OfDerived(number, u)
		case rowid.RowOf(u) != 0:
			byRow[rowid.RowOf(u)] = append(byRow[rowid.RowOf(u)], u)
		}
	}
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(byRow)), MaxBatch) { // after a restore, the row can hold another event
		in, list := r.keys.InIDs(chunk)
		var finished bool
		reader := r.Reader(number, &finished)
		err := q.Rows(func(rows *sql.Rows) error {
			var row Row
			err := reader.Scan(rows, &row)
			for _, u := range byRow[r.keys.ID(row.Key)] {
				if row.StoredID == "" && (row.Record.ID == rowid.FormatUUID(u[:]) || finished && row.mayHaveLostItsStamp()) {
					derived[u] = rowid.RowOf(u)
				}
			}
			return err
		}, `select `+r.Full+`, case when `+unfinished+` then 0 else 1 end from `+r.table.ByID+r.Join+` where `+in, append([]any{len(erasedJSON)}, list...)...)
		if err != nil {
			return "", nil, err
		}
	}
	where, args = r.keys.named(derived, ids)
	return where, args, nil
}

// erasedJSON is the longest value that retention leaves in place of a payload.
const erasedJSON = "{}"

// mayHaveLostItsStamp reports whether the stamp depends on a payload that retention may have erased.
// The ID that was sent can then no longer be computed, so any ID of the row finds it.
func (r *Row) mayHaveLostItsStamp() bool {
	return r.Record.CreatedAt.IsZero() && r.LooksErased()
}

// LooksErased reports whether the payload is one that retention leaves in place of another.
func (r *Row) LooksErased() bool {
	payload := r.Record.Payload
	return !r.Large && !r.Incomplete() && (len(payload) == 0 || string(payload) == erasedJSON)
}
