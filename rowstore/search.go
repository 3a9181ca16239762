package rowstore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// timeWindow is the number of rows that one step examines for a range of creation times.
const timeWindow = 25_000

// search finds rows in ID order. Each step takes the first candidates from every range of rows
// that can be in a wanted state, and then computes the exact states of the first among them.
type search struct {
	*view
	store.ScanParams
	e         *events
	eventType string // "": any

	ranges          []rowRange
	listed          []place // candidates whose state is not in the table
	windowed        bool    // a filter without an index applies to the whole table
	from, to, after any     // row IDs; nil: no bound
}

// rowRange is a condition that one index can serve.
type rowRange struct {
	table, where string
	args         []any
}

func (s *Store) newSearch(ctx context.Context, p store.ScanParams) (q *search, err error) {
	q = &search{ScanParams: p, e: s.events}
	if err := q.parse(); err != nil {
		return nil, err
	}
	if q.view, err = s.look(ctx); err != nil || p.Destination != "" && p.Destination != q.destination {
		return q, err
	}
	return q, q.plan(ctx)
}

func (q *search) parse() error {
	if q.e.CreatedAt == "" && q.timed() {
		return q.e.unsupported("the creation time of the rows is unknown", "map created_at, or select rows by ID")
	}
	bounds := []*any{&q.from, &q.to, &q.after}
	for i, text := range []string{q.FromRow, q.ToRow, q.After} {
		if id, ok := q.e.parseID(text); ok {
			*bounds[i] = id
		} else if text != "" {
			return outrider.WithHint(fmt.Errorf("%q is %w of table %s", text, store.ErrNotRowID, q.e.Name), "use a row ID that outrider list prints")
		}
	}
	if q.After != "" { // SQLite compares a UUID as it is spelled
		q.after, _ = q.e.listedID(q.After)
	}
	return checkRowCount(len(q.Rows))
}

func (q *search) timed() bool { return !q.Since.IsZero() || !q.Until.IsZero() }

// plan sets the sources of candidates.
func (q *search) plan(ctx context.Context) error {
	e := q.e
	inHistory := func(s store.State) bool { return s == store.Published || s == store.Excluded || s == store.Unchanged }
	switch {
	case q.Rows != nil:
		if ids := e.parseIDs(q.Rows); len(ids) > 0 {
			in, args := e.ids(ids)
			q.ranges = []rowRange{{e.byID, in, args}}
		}
	case len(q.States) == 0 || slices.ContainsFunc(q.States, inHistory):
		q.windowed = q.timed() && q.Key == ""
		q.addRange(e.byID, `1 = 1`)
	default:
		for _, state := range q.States {
			if err := q.planState(ctx, state); err != nil {
				return err
			}
		}
	}
	return nil
}

func (q *search) planState(ctx context.Context, state store.State) error {
	e := q.e
	switch state {
	case store.Failed:
		if !e.says(e.failedWord()) {
			return q.addListed(ctx, `live = 1 and state = 'FAILED'`)
		}
		q.addStatus(e.is(e.Status.Failed))
		return q.addListed(ctx, `live = 1 and `+isIsolated)
	case store.Discarded:
		if !e.hasDiscardedStatus() {
			return q.addListed(ctx, `live = 0 and state = 'DISCARDED'`)
		}
		q.addStatus(e.is(e.Status.Discarded))
	case store.InHand:
		if e.marks() {
			q.addStatus(e.hand)
		}
		q.listed = slices.AppendSeq(q.listed, maps.Keys(q.hand))
		return q.addListed(ctx, `live = 1 and state = 'PUBLISHING'`)
	case store.Waiting:
		q.addPendingWith(e.NextAttempt)
		return q.addListed(ctx, `live = 1 and state in ('WAITING', 'PUBLISHING')`)
	case store.Scheduled:
		q.addPendingWith(e.NextAttempt)
		q.addPendingWith(e.AvailableAt)
	default:
		q.addStatus(e.pending)
	}
	return nil
}

// addStatus adds the rows with a status. An index on the status and available_at has the rows
// without a delay in ID order, so only the others need sorting.
func (q *search) addStatus(where string) {
	if q.e.AvailableAt != "" {
		q.addRange(q.e.scan, where+` and `+q.e.col(q.e.AvailableAt)+` is not null`)
		where += ` and ` + q.e.col(q.e.AvailableAt) + ` is null`
	}
	q.addRange(q.e.scan, where)
}

// addPendingWith adds the pending rows that have a time in a column, if it is mapped.
func (q *search) addPendingWith(column string) {
	if column != "" {
		q.addRange(q.e.scan, q.e.pending+` and `+q.e.col(column)+` is not null`)
	}
}

// addRange adds a range, narrowed to the key and the creation times.
func (q *search) addRange(table, where string) {
	e, r := q.e, rowRange{table: table, where: where}
	if key, args := e.keyCondition(q.Key); key != "" {
		r = rowRange{e.table, where + ` and ` + key, args}
	}
	if !q.Since.IsZero() {
		r.where += fmt.Sprintf(` and %s >= %d`, e.micros(e.columns[e.CreatedAt]), q.Since.UnixMicro())
	}
	if !q.Until.IsZero() { // matches applies the exact bound
		r.where += fmt.Sprintf(` and %s <= %d`, e.micros(e.columns[e.CreatedAt]), q.Until.UnixMicro())
	}
	q.ranges = append(q.ranges, r)
}

// keyCondition selects at least the rows of a key. It is "" if SQL cannot narrow them.
func (e *events) keyCondition(key string) (string, []any) {
	aggregate, args := e.equals(e.AggregateID, key)
	if aggregate == "" || e.Key == "" || e.Unordered {
		return aggregate, args
	}
	own, ownArgs := e.equals(e.Key, key)
	if own == "" {
		return "", nil
	}
	unset := e.col(e.Key) + ` is null`
	return `(` + own + ` or ` + unset + ` and ` + aggregate + `)`, append(ownArgs, args...)
}

// equals compares a column with a text in the column's type. It is "" if that is not possible.
func (e *events) equals(column, text string) (string, []any) {
	c := e.columns[column]
	if c == nil || text == "" || len(c.Words) > 0 || !slices.Contains([]class{texts, integer, uuids, binaries}, c.class) {
		return "", nil
	}
	value, ok := e.parseAs(c, text)
	if !ok {
		return `1 = 0`, nil
	}
	return e.col(column) + ` = ` + e.placeholder(c), []any{value}
}

// placeholder accepts any 64-bit number for a narrower integer column.
func (e *events) placeholder(c *Column) string {
	if c.class == integer && e.kind == outrider.Postgres {
		return `?::bigint`
	}
	return `?`
}

// addListed adds the rows whose exceptions satisfy a condition that begins with live.
func (q *search) addListed(ctx context.Context, where string) error {
	return q.s.reading(ctx, func(t *tx) error {
		ids, err := readPlaces(t, `select row_id from `+t.exceptionsBy(liveIndex)+` where source = ? and `+where, q.e.source)
		q.listed = append(q.listed, ids...)
		return err
	})
}

// clauses returns the WHERE, ORDER BY and LIMIT clauses for the first n rows of a range that
// follow q.after, up to the ID end unless it is nil.
func (q *search) clauses(r rowRange, end any, n int) (string, []any) {
	id := q.e.table + `.` + q.e.col(q.e.ID)
	operators, direction := []string{` >= `, ` <= `, ` > `, ` <= `}, ``
	if q.Descending {
		operators, direction = []string{` >= `, ` <= `, ` < `, ` >= `}, ` desc`
	}
	where, args := r.where, slices.Clone(r.args)
	for i, bound := range []any{q.from, q.to, q.after, end} {
		if bound != nil {
			where, args = where+` and `+id+operators[i]+q.e.placeholder(q.e.id), append(args, bound)
		}
	}
	return ` where ` + where + ` order by ` + id + direction + ` limit ` + strconv.Itoa(n), args
}

// windowEnd returns the last ID that a step examines, or nil if the step has no such bound.
func (q *search) windowEnd(ctx context.Context) (end any, err error) {
	if q.windowed {
		var ids []place
		clauses, args := q.clauses(rowRange{where: `1 = 1`}, nil, 1)
		if ids, err = q.s.idsOf(ctx, q.e.byID, clauses+` offset `+strconv.Itoa(timeWindow), args...); len(ids) > 0 {
			end = q.e.idOf(ids[0])
		}
	}
	return end, err
}

func (q *search) rangeOf(ids []place) rowRange {
	in, args := q.e.in(ids)
	return rowRange{q.e.byID, in, args}
}

// candidates returns at most 2n rows that include the first n of all ranges and listed rows.
// The database merges them, because only it knows the collation of the IDs.
func (q *search) candidates(ctx context.Context, end any, n int) (ids []place, err error) {
	first := func(r rowRange) ([]place, error) {
		clauses, args := q.clauses(r, end, n)
		return q.s.idsOf(ctx, r.table, clauses, args...)
	}
	ranges := slices.Clone(q.ranges)
	for chunk := range slices.Chunk(q.listed, most) {
		ranges = append(ranges, q.rangeOf(chunk))
	}
	for _, r := range ranges {
		more, err := first(r)
		if ids = append(ids, more...); err == nil && len(ids) > 2*n {
			ids, err = first(q.rangeOf(ids))
		}
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// next returns the matching rows among the next n candidates. It advances q.after, which is nil
// at the end.
func (q *search) next(ctx context.Context, n int) ([]shown, error) {
	end, err := q.windowEnd(ctx)
	if err != nil {
		return nil, err
	}
	ids, err := q.candidates(ctx, end, n)
	if err != nil {
		return nil, err
	}
	if len(ids) == 0 {
		q.after = end
		return nil, nil
	}
	clauses, args := q.clauses(q.rangeOf(ids), nil, len(ids))
	rows, err := q.rows(ctx, `select `+q.e.bare+`, `+q.e.told()+` from `+q.e.byID+clauses, args...)
	if err != nil {
		return nil, err
	}
	// Candidates that were deleted meanwhile count toward n: beyond it, a range can have more rows.
	distinct := len(slices.Compact(slices.Sorted(slices.Values(ids))))
	switch certain := n - (distinct - len(rows)); {
	case distinct < n:
		q.after = end
	case certain <= 0:
		return q.next(ctx, n)
	default:
		rows = rows[:certain]
		q.after = q.e.idOf(rows[certain-1].at)
	}
	return slices.DeleteFunc(rows, func(r shown) bool { return !q.matches(&r.entry) }), nil
}

func (q *search) matches(e *store.Entry) bool {
	return (len(q.States) == 0 || slices.Contains(q.States, e.State)) && (q.eventType == "" || q.eventType == e.Type) &&
		(q.Key == "" || q.Key == e.Key || e.Unordered && q.Key == e.AggregateID) &&
		!e.CreatedAt.Before(q.Since) && (q.Until.IsZero() || e.CreatedAt.Before(q.Until))
}
