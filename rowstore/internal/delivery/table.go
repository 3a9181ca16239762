package delivery

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// eventTable finds pending rows and records their results. An implementation can use SQL that is
// specific to one table or database. Leases, fencing, delivery state and crash recovery are shared.
type eventTable interface {
	// firstPending lists pending rows without available_at, in order. If they are mostly new, it may
	// read them too; otherwise found is zero.
	firstPending(ctx context.Context, q listing, payloadLimit int, also extraColumns) (keys []mapping.SortKey, found rowSet, err error)
	// firstAvailable lists up to limit pending rows whose available_at has passed, the earliest first.
	// It may leave out the rows whose ordering keys are in omit.
	firstAvailable(ctx context.Context, omit []string, limit int) ([]mapping.SortKey, error)
	// nextAvailableAt returns the earliest future available_at of a pending row, in microseconds.
	nextAvailableAt(ctx context.Context) (sql.NullInt64, error)
	// read reads those of some rows that are pending. The rows in inPlace may have the claimed
	// status instead. Payloads of more than payloadLimit bytes are omitted.
	read(ctx context.Context, keys, inPlace []mapping.SortKey, payloadLimit int) (rowSet, error)
	// readPayloads calls f for those of some rows that exist.
	readPayloads(ctx context.Context, keys []mapping.SortKey, f func(key mapping.SortKey, payload []byte, unreadable error)) error

	// claim gives rows the claimed status, which the mapping must have. It returns nil if it has
	// marked all. Otherwise, a marked row is true, a row that another writer has claimed or changed
	// is absent, and a later row with the key of an absent row is false and is not marked.
	claim(t *state.Tx, lease int64, rows []*state.Row) (map[mapping.SortKey]bool, error)
	// markDelivered is state.Finisher.MarkDelivered.
	markDelivered(t *state.Tx, lease int64, rows []*state.Row) ([]state.ChangedRow, error)
	// markUndelivered is state.EventRows.MarkUndelivered.
	markUndelivered(t *state.Tx, lease int64, rows []state.Undelivered) error
	// release is state.EventRows.Release.
	release(t *state.Tx, lease int64, keys []mapping.SortKey) error
}

// listing selects the rows of firstPending.
type listing struct {
	limit     int
	omitKeys  []string // ordering keys whose rows may be left out
	omitIDs   []int64  // claimed rows, which must be left out
	mostlyNew bool     // nearly all rows will be claimed
}

// rowSet has rows that were read to be sent.
type rowSet struct {
	rows     map[mapping.SortKey]*state.Row
	lastFlag mapping.SortKey // see state.SendReader
}

// extraColumns are selected with each row, so that they need no query and see the same snapshot.
type extraColumns struct {
	list string // each expression follows a comma
	dest []any
}

func (e *extraColumns) add(expression string, dest *int64) {
	e.list, e.dest = e.list+`, `+expression, append(e.dest, dest)
}

// mappedTable is the eventTable that builds its SQL from the mapping.
type mappedTable struct{ o *state.Outbox }

func (m mappedTable) firstPending(ctx context.Context, q listing, payloadLimit int, also extraColumns) (keys []mapping.SortKey, found rowSet, err error) {
	o := m.o
	withRows := q.mostlyNew && o.Kind() == outrider.Postgres // other servers would sort or copy the whole rows
	from, args := o.Where.FirstPending(mapping.PendingQuery{Where: o.Where.Undelayed(), OmitKeys: q.omitKeys, OmitIDs: q.omitIDs, Records: withRows}, q.limit)
	if !withRows {
		scanner := o.Keys.Scanner()
		dest := scanner.Dest(also.dest...)
		err = o.DB.Rows(ctx, func(result *sql.Rows) error {
			err := result.Scan(dest...)
			keys = append(keys, scanner.Key())
			return err
		}, `select `+o.Keys.Columns()+also.list+` from `+from, args...)
		return keys, rowSet{}, err
	}
	var list []*state.Row
	reader := o.NewSendReader()
	reader.Also(also.list, also.dest...)
	// The limit is in a subquery, because building a record costs more than finding its row.
	err = o.DB.Rows(ctx, func(result *sql.Rows) error {
		r := &state.Row{}
		err := reader.Scan(result, r)
		list = append(list, r)
		return err
	}, `select `+reader.Columns+` from (select `+o.Records.Inputs+` from `+from+`) head`+o.Records.Join, append([]any{payloadLimit}, args...)...)
	rows := make(map[mapping.SortKey]*state.Row, len(list))
	for _, r := range list {
		rows[r.Key] = r
	}
	return state.KeysOf(list), rowSet{rows, reader.LastFlag()}, err
}

func (m mappedTable) firstAvailable(ctx context.Context, omit []string, limit int) ([]mapping.SortKey, error) {
	o := m.o
	from, args := o.Where.FirstPending(mapping.PendingQuery{Where: ` and ` + o.Times.Compare(o.AvailableAt, `<=`, 0) + o.Where.Aged, OmitKeys: omit, ByTime: o.AvailableAt}, limit)
	return o.Keys.Select(o.DB.With(ctx), from, args...)
}

func (m mappedTable) nextAvailableAt(ctx context.Context) (next sql.NullInt64, err error) {
	o := m.o
	from, args := o.Where.FirstPending(mapping.PendingQuery{Where: ` and ` + o.Times.Compare(o.AvailableAt, `>`, 0), ByTime: o.AvailableAt, TimeOnly: true}, 1)
	err = o.DB.Row(ctx, []any{&next}, `select (select `+o.Times.WaitMicros(o.AvailableAt)+` from `+from+`)`, args...)
	return next, err
}

func (m mappedTable) read(ctx context.Context, keys, inPlace []mapping.SortKey, payloadLimit int) (rowSet, error) {
	o := m.o
	rows, reader := make(map[mapping.SortKey]*state.Row, len(keys)), o.NewSendReader()
	where, more := o.Where.Claimable(inPlace)
	for chunk := range slices.Chunk(keys, mapping.MaxBatch) {
		in, args := o.Keys.In(chunk)
		err := o.DB.Rows(ctx, func(result *sql.Rows) error {
			r := &state.Row{}
			err := reader.Scan(result, r)
			rows[r.Key] = r
			return err
		}, `select `+reader.Columns+` from `+o.ByID+o.Records.Join+` where `+o.Narrow(in, where), slices.Concat([]any{payloadLimit}, args, more)...)
		if err != nil {
			return rowSet{}, err
		}
	}
	return rowSet{rows, reader.LastFlag()}, nil
}

func (m mappedTable) readPayloads(ctx context.Context, keys []mapping.SortKey, f func(mapping.SortKey, []byte, error)) error {
	o := m.o
	for chunk := range slices.Chunk(keys, mapping.MaxBatch) {
		var payload []byte
		scanner := o.Keys.Scanner()
		dest := scanner.Dest(&payload)
		in, args := o.Keys.In(chunk)
		err := o.DB.Rows(ctx, func(r *sql.Rows) error {
			if err := r.Scan(dest...); err != nil {
				return err
			}
			var unreadable error
			if payload == nil && o.Content.ReadsLargeObjects(o.Payload) { // unlinked since the row was read
				unreadable = o.Content.UnresolvedError(o.Payload)
			}
			f(scanner.Key(), payload, unreadable)
			return nil
		}, `select `+o.Keys.Columns()+`, `+o.Content.Bytes(o.Payload)+` from `+o.ByID+` where `+in, args...)
		if err != nil {
			return err
		}
	}
	return nil
}

func (m mappedTable) claim(t *state.Tx, lease int64, rows []*state.Row) (map[mapping.SortKey]bool, error) {
	o := m.o
	var inPlace []mapping.SortKey
	for _, r := range rows {
		if r.State.InPlace() {
			inPlace = append(inPlace, r.Key)
		}
	}
	where, args := o.Where.Claimable(inPlace)
	locked, err := m.lock(t, rows, where, args)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", o.Name, err)
	}
	taken, blocked := make([]*state.Row, 0, len(rows)), map[string]bool{}
	for _, r := range rows {
		switch key := r.Record.Key; {
		case locked != nil && !locked[r.Key]:
			blocked[key] = key != ""
		case blocked[key]:
			locked[r.Key] = false
		default:
			taken = append(taken, r)
		}
	}
	return locked, o.Revisions.IgnoringUpdate(t, taken, func() error {
		return o.Rows.Update(t, state.KeysOf(taken), o.Rows.Change().Claim(lease), where, args...)
	})
}

// lock locks the rows that satisfy a condition and have the version that was read, and returns them.
// It returns nil if all do, which it can usually establish by counting them.
func (m mappedTable) lock(t *state.Tx, rows []*state.Row, where string, args []any) (map[mapping.SortKey]bool, error) {
	const maxCounts = 4 // outside a batch, each takes a round trip
	queries := m.lockQueries(rows, where, args)
	all := t.Batched() || len(queries) <= maxCounts
	for i := 0; all && i < len(queries); i++ {
		q := queries[i]
		holds, err := t.Holds(`(select count(*) from (select 1 from `+q.from+`) those) = ?`, append(slices.Clip(q.args), q.rows)...)
		if err != nil {
			return nil, err
		}
		all = holds
	}
	if all {
		return nil, nil //nolint:nilnil // nil means all rows
	}
	versions := make(map[mapping.SortKey]int64, len(rows))
	for _, r := range rows {
		versions[r.Key] = r.Version
	}
	locked, err := m.o.Rows.LockUnchanged(t, versions, t.SkipLocked(), where, args...)
	if !slices.ContainsFunc(rows, func(r *state.Row) bool { return !locked[r.Key] }) {
		locked = nil
	}
	return locked, err
}

// lockQuery is the part of a locking query that follows FROM.
type lockQuery struct {
	from string
	args []any
	rows int // that it names
}

// lockQueries returns a query for each batch of rows with the same version.
func (m mappedTable) lockQueries(rows []*state.Row, where string, whereArgs []any) (queries []lockQuery) {
	o, byVersion := m.o, map[int64][]mapping.SortKey{}
	for _, r := range rows {
		var version int64
		if o.Version != "" {
			version = r.Version
		}
		byVersion[version] = append(byVersion[version], r.Key)
	}
	if o.Version != "" {
		where += ` and ` + o.Number(o.Version) + ` = ?`
	}
	for version, keys := range byVersion {
		for chunk := range slices.Chunk(keys, mapping.MaxBatch) {
			in, args := o.Keys.In(chunk)
			if args = slices.Concat(args, whereArgs); o.Version != "" {
				args = append(args, version)
			}
			queries = append(queries, lockQuery{o.ByID + ` where ` + o.Narrow(in, where) + o.SkipLocked(), args, len(chunk)})
		}
	}
	return queries
}

func (m mappedTable) markDelivered(t *state.Tx, lease int64, rows []*state.Row) ([]state.ChangedRow, error) {
	return m.o.Finisher.MarkDelivered(t, lease, rows)
}

func (m mappedTable) markUndelivered(t *state.Tx, lease int64, rows []state.Undelivered) error {
	return m.o.Rows.MarkUndelivered(t, lease, rows)
}

func (m mappedTable) release(t *state.Tx, lease int64, keys []mapping.SortKey) error {
	return m.o.Rows.Release(t, lease, keys)
}
