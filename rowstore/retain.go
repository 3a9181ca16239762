package rowstore

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var (
	_ store.Retainer     = (*Store)(nil)
	_ store.Trimmer      = (*Store)(nil)
	_ store.LoadReporter = (*Store)(nil)
)

const (
	// retainWindow is the number of rows that one call of Segments examines. A larger window
	// would occupy the database for longer than the deletion of a batch does.
	retainWindow = 2000

	// Values of SegmentPage.Next. A pass lists rows in ID order, and then partitions.
	rowCursor       = "row:" // followed by an ID in hexadecimal
	partitionCursor = "partitions"
)

// expiry checks that rows can be deleted, or their payloads erased, and returns the rules for it.
func (s *Store) expiry(ctx context.Context, periods store.Periods, payloads bool) (*expiry, error) {
	e, command := s.events, "DELETE"
	if payloads {
		command = "UPDATE"
	}
	// The policies for UPDATE also apply to SELECT FOR UPDATE.
	if err := errors.Join(e.checkAge(), s.checkRowSecurity(ctx, "UPDATE", command)); err != nil {
		return nil, err
	}
	keys, err := s.tableKeys(ctx)
	if err != nil {
		return nil, err
	}
	x := &expiry{events: e, periods: periods, builtin: s.builtin(), from: e.table + keys.hint}
	for _, name := range e.Except {
		x.keep = append(x.keep, `not (`+e.unset(e.columns[name])+`)`)
	}
	if column := e.unresolved(); column != `null` { // the content could not be archived
		x.keep = append(x.keep, column+` is not null`)
	}
	if payloads {
		x.erasure, err = s.newErasure(ctx)
		return x, err
	}
	if err := s.checkKeysVisible(ctx); err != nil {
		return nil, err
	}
	protected, err := keys.protectedRows(e)
	x.keep = append(x.keep, protected...)
	return x, err
}

// reading runs queries that do not need a common transaction.
func (d *db) reading(ctx context.Context, f func(*tx) error) error {
	return d.read(ctx, func(q querier) error { return f(&tx{db: d, ctx: ctx, tx: q}) })
}

// retentionError adds the operation and the table to an error, which may be nil.
func (s *Store) retentionError(operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("rowstore: table %s: %s: %w", s.events.Name, operation, s.explain(err))
}

// Segments implements store.Retainer. Events are always listed as rows. A partition of a table
// that is partitioned by time is listed once it has expired and is empty.
func (s *Store) Segments(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	switch {
	case p.Periods.Published <= 0 && p.Periods.Discarded <= 0:
	case p.After == partitionCursor:
		page.Segments, err = s.expiredPartitions(ctx, p)
	default:
		page, err = s.expiredRows(ctx, p)
	}
	return page, s.retentionError("list expired events", err)
}

func (s *Store) expiredRows(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	if p.After == "" {
		s.keys.Store(nil)
	}
	if e := s.events; e.Delivered != byDelete || e.Status != nil { // otherwise every row is pending
		x, err := s.expiry(ctx, p.Periods, p.Payloads)
		if err != nil {
			return page, err
		}
		err = s.reading(ctx, func(t *tx) (err error) {
			page, err = x.page(t, p)
			return err
		})
		if err != nil {
			return page, err
		}
	}
	if page.Next != "" || p.Payloads {
		return page, nil
	}
	layout, err := s.partitionLayout(ctx)
	if layout.maintained() {
		page.Next = partitionCursor
	}
	return page, err
}

// page examines the next window of rows.
func (x *expiry) page(t *tx, p store.SegmentParams) (page store.SegmentPage, err error) {
	where, args, next, err := x.window(t, p.After)
	if err != nil {
		return page, err
	}
	rows, err := x.aged(t, where, args, ``)
	if err != nil {
		return page, err
	}
	if x.builtin && len(rows) == 0 && next != "" {
		// IDs follow creation times here, so a window of recent rows ends the pass.
		var more bool
		err := t.row([]any{&more}, `select exists (select 1 from `+x.from+` where `+where+` and `+
			x.micros(x.columns[x.CreatedAt])+` not between `+x.cutoff()+` and `+x.now+`)`, args...)
		if err != nil || !more {
			return page, err
		}
	}
	page.Next = next
	for _, r := range rows {
		if r.state == store.Unchanged {
			page.Needed++
		}
	}
	if p.Limit <= 0 || p.Limit > store.MaxRows {
		p.Limit = store.MaxRows
	}
	for chunk := range slices.Chunk(slices.DeleteFunc(rows, func(r agedRow) bool { return !r.expired }), p.Limit) {
		page.Segments = append(page.Segments, x.segment(chunk))
	}
	return page, nil
}

// window returns the condition for the retainWindow rows after a cursor, and the next cursor.
func (x *expiry) window(t *tx, cursor string) (where string, args []any, next string, err error) {
	id := x.table + `.` + x.col(x.ID)
	where = id + ` is not null`
	if cursor != "" {
		encoded, isRow := strings.CutPrefix(cursor, rowCursor)
		text, err := hex.DecodeString(encoded)
		after, ok := x.listedID(string(text))
		if !isRow || err != nil || !ok {
			return "", nil, "", fmt.Errorf("%q is not a position in this table", cursor)
		}
		where, args = id+` > ?`, []any{after}
	}
	p := x.placeDest()
	err = t.row(p.dest(), fmt.Sprintf(`select %s from %s where %s order by %s limit 1 offset %d`, x.places(), x.from, where, id, retainWindow-1), args...)
	if errors.Is(err, sql.ErrNoRows) {
		return where, args, "", nil
	}
	if err != nil {
		return "", nil, "", err
	}
	end := x.idOf(p.place())
	if next = rowCursor + hex.EncodeToString([]byte(idText(end))); next == cursor { // possible on SQLite
		return "", nil, "", fmt.Errorf("id: column %s holds values that are not of type %s", x.ID, x.id.Type)
	}
	return where + ` and ` + id + ` <= ?`, append(args, end), next, nil
}

// Drop implements store.Retainer.
func (s *Store) Drop(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	if record == nil {
		record = func(context.Context, outrider.Execer) error { return nil }
	}
	if segment.Partition != "" {
		return s.retentionError("drop partition "+segment.Partition, s.changedIfBusy(s.dropPartition(ctx, segment, record)))
	}
	x, err := s.expiry(ctx, segment.Periods, false)
	if err == nil {
		err = s.changeSegment(ctx, x, segment, x.deleteRows, record)
	}
	return s.retentionError("delete expired events", err)
}

// changeSegment locks and rechecks the rows of a segment, and changes them. It does not wait for
// rows that another transaction has locked.
func (s *Store) changeSegment(ctx context.Context, x *expiry, segment store.Segment, apply func(*tx, []agedRow) error, record store.TxFunc) error {
	return s.changedIfBusy(s.once(ctx, func(t *tx) error {
		rows, err := x.recheck(t, segment, t.skip)
		if err != nil {
			return err
		}
		if err := apply(t, rows); err != nil || record == nil {
			return err
		}
		return record(ctx, t.tx)
	}))
}

// changedIfBusy reports a lock timeout or a deadlock as ErrSegmentChanged.
func (s *Store) changedIfBusy(err error) error {
	if err != nil && s.errs.InTheWay(err) {
		return fmt.Errorf("%w: %w", store.ErrSegmentChanged, err)
	}
	return err
}

// deleteRows deletes locked rows with their delivery state, which a new row with the same ID
// would otherwise inherit.
func (x *expiry) deleteRows(t *tx, rows []agedRow) error {
	statement, notes := `delete from `+x.table, `delete from {done}`
	if x.kind == outrider.MySQL { // only this form takes a hint; a table scan would wait for uncommitted inserts
		statement, notes = `delete `+x.table+` from `+x.from, `delete {done} from {done} force index (primary)`
	}
	ids := agedPlaces(rows)
	in, args := x.in(ids)
	n, err := t.exec(statement+` where `+in, args...)
	if err != nil {
		return err
	}
	if err := x.checkAffected(n, len(rows)); err != nil {
		return err
	}
	if err := x.changeNotes(t, notes, ids); err != nil {
		return err
	}
	return x.deleteState(t, ids)
}

// deleteState removes the exceptions and overrides of deleted rows.
func (e *events) deleteState(t *tx, ids []place) error {
	xs, err := readExceptions(t, e.source, ids, ``)
	if err != nil {
		return err
	}
	if err := e.eachOf(t, slices.Sorted(maps.Keys(xs)), `delete from {exceptions}`); err != nil {
		return err
	}
	return e.deleteOverrides(t, ids)
}

// checkAffected fails unless a statement affected exactly the locked rows. The primary key of a
// partitioned table does not make the ID unique.
func (x *expiry) checkAffected(affected int64, locked int) error {
	if affected == int64(locked) {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("the statement affected %d rows instead of %d, and was rolled back", affected, locked),
		"check the table for triggers or rules that suppress changes, and column "+x.ID+" for duplicate values")
}

// changeNotes runs a statement on the delivery records of rows. If one is missing, an operator
// has just made that row pending.
func (x *expiry) changeNotes(t *tx, statement string, ids []place) error {
	if x.Delivered != byNote || len(ids) == 0 {
		return nil
	}
	in, args := x.noteIDs(ids)
	n, err := t.exec(statement+` where source = ? and `+in, append([]any{x.source}, args...)...)
	if err == nil && n != int64(len(ids)) {
		return store.ErrSegmentChanged
	}
	return err
}

// ReplicationLag implements store.LoadReporter. Only PostgreSQL reports the lag of its replicas,
// and only to members of pg_read_all_stats.
func (s *Store) ReplicationLag(ctx context.Context) (time.Duration, error) {
	if s.kind != outrider.Postgres {
		return 0, nil
	}
	var micros int64
	err := s.row(ctx, []any{&micros}, `select coalesce(extract(epoch from max(replay_lag)) * 1000000, 0)::bigint from pg_stat_replication`)
	return span(micros), s.retentionError("read the replication lag", err)
}
