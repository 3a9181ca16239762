package query

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const (
	defaultPageRows = 50
	stepRows        = 500    // least number of candidates in each step after the first
	timeWindow      = 25_000 // rows that one step examines for a range of creation times
)

// search finds rows in ID order, or in the order of delivery. Each step takes the first candidates from every source of its
// plan, and then computes the exact states of the first among them.
type search struct {
	plan
	snap            *snapshot
	eventType       string // "" matches all
	from, to, after any    // row IDs; nil means no bound
	inKeyOrder      bool
}

func (in *Inspector) newSearch(ctx context.Context, p store.ScanParams) (q *search, err error) {
	q = &search{plan: plan{o: in.o, params: p}}
	if err := q.parseBounds(); err != nil {
		return nil, err
	}
	if q.snap, err = in.snapshot(ctx); err != nil || p.Destination != "" && p.Destination != q.snap.destination {
		return q, err
	}
	if q.snap.taskColumns, err = findTaskColumns(ctx, in.o, false); err != nil {
		return nil, err
	}
	if err := q.chooseOrder(ctx); err != nil {
		return nil, err
	}
	return q, q.build(ctx, q.snap.inFlight)
}

// chooseOrder sets inKeyOrder, unless a row of the key has NULL in an order column, which no bound could select.
func (q *search) chooseOrder(ctx context.Context) error {
	o, db := q.o, q.o.DB.With(ctx)
	if !q.params.InKeyOrder || q.params.Key == "" || len(o.OrderColumns) == 0 {
		return nil
	}
	key, args := keyCondition(o.Table, q.params.Key)
	for _, c := range o.OrderColumns {
		if !c.Nullable {
			continue
		}
		if found, err := o.Keys.Select(db, o.Quoted+` where `+cmp.Or(key, `1 = 1`)+` and `+o.Quote(c.Name)+` is null limit 1`, args...); err != nil || len(found) > 0 {
			return err
		}
	}
	if q.inKeyOrder = true; q.after == nil {
		return nil
	}
	found, err := o.Keys.Lookup(db, []any{q.after})
	if err == nil && len(found) == 0 {
		err = o.Unsupported("the list of a key cannot continue after row "+q.params.After+", which does not exist", "start again from the first page")
	}
	return err
}

func (q *search) parseBounds() error {
	o, p := q.o, &q.params
	if o.CreatedAt == "" && q.timed() {
		return o.Unsupported("the creation time of the rows is unknown", "map created_at, or select rows by ID")
	}
	bounds := []*any{&q.from, &q.to, &q.after}
	for i, text := range []string{p.FromRow, p.ToRow, p.After} {
		if id, ok := o.Keys.ParseID(text); ok {
			*bounds[i] = id
		} else if text != "" {
			return outrider.WithHint(fmt.Errorf("%q is %w of table %s", text, store.ErrNotRowID, o.Name), "use a row ID that outrider list prints")
		}
	}
	if p.After != "" { // SQLite compares a UUID as it is spelled
		q.after, _ = o.Keys.ParseListedID(p.After)
	}
	return store.Target{Rows: make([]string, len(p.Rows))}.Check() // limits the number of rows
}

// page returns the next matching rows, in at most some steps. It advances q.after, which is nil at the end.
func (q *search) page(ctx context.Context, steps int) (found []entryRow, err error) {
	limit := min(q.params.Limit, store.MaxRows)
	if limit <= 0 {
		limit = defaultPageRows
	}
	for step, n := 0, limit+1; step < steps; step, n = step+1, max(n, stepRows) {
		rows, err := q.step(ctx, n)
		if err != nil {
			return nil, err
		}
		if found = append(found, rows...); len(found) > limit {
			q.after = q.o.Keys.ID(found[limit-1].Key)
			return found[:limit], nil
		}
		if q.after == nil {
			break
		}
	}
	return found, nil
}

// step returns the matching rows among the next n candidates. It advances q.after like page.
func (q *search) step(ctx context.Context, n int) ([]entryRow, error) {
	end, err := q.windowEnd(ctx)
	if err != nil {
		return nil, err
	}
	keys, err := q.candidates(ctx, end, n)
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		q.after = end
		return nil, nil
	}
	from, args := q.first(q.rangeOf(keys), nil, len(keys))
	rows, err := q.snap.entries(ctx, q.o.Records.Bare, from, args...)
	if err != nil {
		return nil, err
	}
	// Candidates that were deleted meanwhile count toward n: beyond it, a range can have more rows.
	distinct := len(slices.Compact(slices.Sorted(slices.Values(keys))))
	switch certain := n - (distinct - len(rows)); {
	case distinct < n:
		q.after = end
	case certain <= 0:
		return q.step(ctx, n)
	default:
		rows = rows[:certain]
		q.after = q.o.Keys.ID(rows[certain-1].Key)
	}
	return slices.DeleteFunc(rows, func(r entryRow) bool { return !q.matches(&r.entry) }), nil
}

// first returns the part that follows FROM in a query for the first n rows of a range after
// q.after, up to the ID end unless it is nil.
func (q *search) first(r rowRange, end any, n int) (from string, args []any) {
	terms := []string{q.o.Qualified(q.o.ID)}
	position, boundary := terms[0], q.o.Placeholder(q.o.IDColumn)
	if q.inKeyOrder {
		terms, position = q.o.Keys.OrderTerms(), `(`+q.o.Keys.OrderBy()+`)`
		boundary = `(select ` + q.o.Keys.OrderBy() + ` from ` + q.o.ByID + ` where ` + q.o.Qualified(q.o.ID) + ` = ` + boundary + `)`
	}
	operators, direction := []string{` >= `, ` <= `, ` > `, ` <= `}, ``
	if q.params.Descending {
		operators, direction = []string{` >= `, ` <= `, ` < `, ` >= `}, ` desc`
	}
	where, args := r.where, slices.Clone(r.args)
	for i, bound := range []any{q.from, q.to, q.after, end} {
		if bound != nil {
			where, args = where+` and `+position+operators[i]+boundary, append(args, bound)
		}
	}
	return r.table + ` where ` + where + ` order by ` + strings.Join(terms, direction+`, `) + direction + ` limit ` + strconv.Itoa(n), args
}

// windowEnd returns the last ID that a step examines, or nil if the step has no such bound.
func (q *search) windowEnd(ctx context.Context) (end any, err error) {
	if !q.windowed {
		return nil, nil
	}
	from, args := q.first(rowRange{table: q.o.ByID, where: `1 = 1`}, nil, 1)
	keys, err := q.o.Keys.Select(q.o.DB.With(ctx), from+` offset `+strconv.Itoa(timeWindow), args...)
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	return q.o.Keys.ID(keys[0]), nil
}

func (q *search) rangeOf(keys []mapping.SortKey) rowRange {
	in, args := q.o.Keys.In(keys)
	return rowRange{q.o.ByID, in, args}
}

// candidates returns at most 2n rows that include the first n of all ranges and listed rows.
// The database merges them, because only it knows the collation of the IDs.
func (q *search) candidates(ctx context.Context, end any, n int) (keys []mapping.SortKey, err error) {
	read := func(r rowRange) ([]mapping.SortKey, error) {
		from, args := q.first(r, end, n)
		return q.o.Keys.Select(q.o.DB.With(ctx), from, args...)
	}
	ranges := slices.Clone(q.ranges)
	for chunk := range slices.Chunk(q.listed, mapping.MaxBatch) {
		ranges = append(ranges, q.rangeOf(chunk))
	}
	for _, r := range ranges {
		more, err := read(r)
		if keys = append(keys, more...); err == nil && len(keys) > 2*n {
			keys, err = read(q.rangeOf(keys))
		}
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

func (q *search) matches(e *store.Entry) bool {
	p := &q.params
	return (len(p.States) == 0 || slices.Contains(p.States, e.State)) && (q.eventType == "" || q.eventType == e.Type) &&
		(p.Key == "" || p.Key == e.Key || e.Unordered && p.Key == e.AggregateID) &&
		!e.CreatedAt.Before(p.Since) && (p.Until.IsZero() || e.CreatedAt.Before(p.Until))
}

// plan lists where the rows that a search wants can be. It may include other rows.
type plan struct {
	o      *state.Outbox
	params store.ScanParams

	ranges   []rowRange
	listed   []mapping.SortKey // candidates whose state is not in the event table
	windowed bool              // a filter without an index applies to the whole table
}

// rowRange is a condition that one index can serve.
type rowRange struct {
	table, where string
	args         []any
}

func (p *plan) timed() bool { return !p.params.Since.IsZero() || !p.params.Until.IsZero() }

// build sets the sources of candidates.
func (p *plan) build(ctx context.Context, inFlight map[mapping.SortKey]bool) error {
	o, states := p.o, p.params.States
	inHistory := func(s store.State) bool { return s == store.Published || s == store.Excluded || s == store.Unchanged }
	switch {
	case p.params.Rows != nil:
		if ids := o.Keys.ParseIDs(p.params.Rows); len(ids) > 0 {
			in, args := o.Keys.InIDs(ids)
			p.ranges = []rowRange{{o.ByID, in, args}}
		}
	case p.params.Expired:
		if o.ExpiresAt != "" {
			p.addStatus(o.Where.Expired)
		}
	case len(states) == 0 || slices.ContainsFunc(states, inHistory):
		p.windowed = p.timed() && p.params.Key == ""
		p.addRange(o.ByID, `1 = 1`)
	default:
		for _, wanted := range states {
			if err := p.addState(ctx, wanted, inFlight); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *plan) addState(ctx context.Context, wanted store.State, inFlight map[mapping.SortKey]bool) error {
	dueColumn := p.o.NextAttempt
	if p.o.DelaysInClaimedAt() {
		dueColumn = p.o.ClaimedAt
	}
	switch o := p.o; wanted {
	case store.Failed:
		if !o.HasFailedStatus() {
			return p.addListed(ctx, `live = 1 and state = 'FAILED'`)
		}
		p.addStatus(o.Where.StatusIs(o.Status.Failed))
		return p.addListed(ctx, `live = 1 and `+state.IsIsolated)
	case store.Discarded:
		if !o.HasDiscardedStatus() {
			return p.addListed(ctx, `live = 0 and state = 'DISCARDED'`)
		}
		p.addStatus(o.Where.StatusIs(o.Status.Discarded))
	case store.InHand:
		if o.MarksClaims() {
			p.addStatus(o.Where.Claimed)
		}
		p.listed = slices.AppendSeq(p.listed, maps.Keys(inFlight))
		return p.addListed(ctx, `live = 1 and state = 'PUBLISHING'`)
	case store.Waiting:
		p.addWithTime(o.Where.Pending, dueColumn)
		return p.addListed(ctx, `live = 1 and state in ('WAITING', 'PUBLISHING')`)
	case store.Scheduled:
		p.addWithTime(o.Where.Pending, dueColumn)
		p.addWithTime(o.Where.Pending, o.AvailableAt)
		if o.MinAge > 0 {
			p.addRange(o.ByStatus, o.Where.Pending+` and `+mapping.Unless(o.Where.Aged))
		}
	default:
		p.addStatus(o.Where.Pending)
	}
	return nil
}

// addStatus adds the rows with a status. An index on the status and available_at has the rows
// without a delay in ID order, so only the others need sorting.
func (p *plan) addStatus(status string) {
	p.addWithTime(status, p.o.AvailableAt)
	p.addRange(p.o.ByStatus, status+p.o.Where.Undelayed())
}

// addWithTime adds the rows with a status that have a time in a column, if it is mapped.
func (p *plan) addWithTime(status, column string) {
	if column != "" {
		p.addRange(p.o.ByStatus, status+` and `+p.o.Quote(column)+` is not null`)
	}
}

// addRange adds a range, narrowed to the key and the creation times.
func (p *plan) addRange(table, where string) {
	o, r := p.o, rowRange{table: table, where: where}
	if key, args := keyCondition(o.Table, p.params.Key); key != "" {
		r = rowRange{o.Quoted, where + ` and ` + key, args}
	}
	if since := p.params.Since; !since.IsZero() {
		r.where += fmt.Sprintf(` and %s >= %d`, o.Times.Micros(o.CreatedAt), since.UnixMicro())
	}
	if until := p.params.Until; !until.IsZero() { // search.matches applies the exact bound
		r.where += fmt.Sprintf(` and %s <= %d`, o.Times.Micros(o.CreatedAt), until.UnixMicro())
	}
	p.ranges = append(p.ranges, r)
}

// addListed adds the rows whose delivery state satisfies a condition that begins with live.
func (p *plan) addListed(ctx context.Context, where string) error {
	keys, err := state.ReadKeys(p.o.DB.With(ctx), `select row_id from `+p.o.States.ByLive()+` where source = ? and `+where, p.o.Source)
	p.listed = append(p.listed, keys...)
	return err
}

// keyCondition selects at least the rows of an ordering key. It is "" if SQL cannot narrow them.
func keyCondition(t *mapping.Table, key string) (string, []any) {
	aggregate, args := columnEquals(t, t.AggregateID, key)
	if aggregate == "" || t.Key == "" || t.Unordered {
		return aggregate, args
	}
	own, ownArgs := columnEquals(t, t.Key, key)
	if own == "" {
		return "", nil
	}
	return `(` + own + ` or ` + keyValue(t) + ` is null and ` + aggregate + `)`, append(ownArgs, args...)
}

func keyValue(t *mapping.Table) string {
	if mapping.IsExpression(t.Key) {
		return t.Text(t.Key)
	}
	return t.Quote(t.Key)
}

// columnEquals compares a column with a value in the column's type. It is "" if that is not possible.
func columnEquals(t *mapping.Table, column, text string) (string, []any) {
	if mapping.IsExpression(column) && text != "" {
		return t.TextEquals(column, text)
	}
	c := t.Columns[column]
	if c == nil || text == "" || len(c.EnumValues) > 0 || !slices.Contains([]sqldb.Class{sqldb.Text, sqldb.Integer, sqldb.UUID, sqldb.Binary}, c.Class) {
		return "", nil
	}
	value, ok := t.ParseValue(c, text)
	if !ok {
		return `1 = 0`, nil
	}
	return t.Quote(column) + ` = ` + t.Placeholder(c), []any{value}
}
