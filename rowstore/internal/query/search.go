package query

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

const (
	defaultPageRows = 50
	stepRows        = 500    // least number of candidates in each step after the first
	timeWindow      = 25_000 // rows that one step examines for a range of creation times
)

// search finds rows in the order of their IDs, delivery or creation. Each step takes the first candidates from every source of its
// plan, and then computes the exact states of the first among them.
type search struct {
	plan
	eventType       string    // "" matches all
	from, to, after any       // row IDs; nil means no bound
	afterTime       time.Time // the creation time of after
	inKeyOrder      bool
	inTimeOrder     bool
}

func (in *Inspector) newSearch(ctx context.Context, p store.ScanParams) (q *search, err error) {
	q = &search{plan: plan{o: in.o, params: p}}
	q.cutTimeCursor()
	if err := q.parseBounds(); err != nil {
		return nil, err
	}
	if q.snap, err = in.snapshot(ctx); err != nil || p.Destination != "" && p.Destination != q.snap.destination {
		return q, err
	}
	if p.Fresh && p.After == "" && len(p.Rows) == 0 {
		if _, err := in.survey.Scans.Locate(ctx, tablecheck.Fresh); err != nil {
			return nil, err
		}
	}
	q.snap.taskColumns = findTaskColumns(in.o, false)
	if err := q.chooseOrder(ctx); err != nil {
		return nil, err
	}
	return q, q.choosePlan(ctx)
}

// choosePlan builds the plan for the order of time if that is possible, and otherwise for that of chooseOrder.
func (q *search) choosePlan(ctx context.Context) error {
	byTime, err := q.canOrderByTime(ctx)
	if err != nil {
		return err
	}
	if q.inTimeOrder || byTime {
		q.sorted = q.o.CreatedAt
		if err := q.build(ctx); err != nil || q.inTimeOrder {
			return err
		}
		if lacks, err := q.lacksTimes(ctx); err != nil || !lacks {
			q.inTimeOrder = true
			return err
		}
	}
	q.sorted = q.o.ID
	if q.inKeyOrder {
		q.sorted = q.o.OrderColumns[0].Name
	}
	return q.build(ctx)
}

// advance continues the search after a row.
func (q *search) advance(r *entryRow) { q.after, q.afterTime = q.o.Keys.ID(r.Key), r.Record.CreatedAt }

// chooseOrder sets inKeyOrder, unless a row of the key has NULL in an order column, which no bound could select.
func (q *search) chooseOrder(ctx context.Context) error {
	o, db := q.o, q.o.DB.With(ctx)
	if !q.params.InKeyOrder || q.params.Key == "" || len(o.OrderColumns) == 0 {
		return nil
	}
	key, args := keyCondition(o, q.params.Key)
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
			q.advance(&found[limit-1])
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
		q.advance(&rows[certain-1])
	}
	return slices.DeleteFunc(rows, func(r entryRow) bool { return !q.matches(&r.entry) }), nil
}

// first returns the part that follows FROM in a query for the first n rows of a range after
// q.after, up to the ID end unless it is nil.
func (q *search) first(r mapping.Range, end any, n int) (from string, args []any) {
	var terms []string
	if q.inTimeOrder {
		r, terms = q.afterInTime(r)
	} else {
		r, terms = q.withinBounds(r, end)
	}
	direction := ``
	if q.params.Descending {
		direction = ` desc`
	}
	return r.From() + ` order by ` + strings.Join(slices.Concat(r.Lead, terms), direction+`, `) + direction + ` limit ` + strconv.Itoa(n), r.Args
}

// withinBounds restricts a range to the bounds that are row IDs, and returns the terms of its order.
func (q *search) withinBounds(r mapping.Range, end any) (mapping.Range, []string) {
	terms := []string{q.o.Qualified(q.o.ID)}
	position, boundary := terms[0], q.o.Placeholder(q.o.IDColumn)
	if q.inKeyOrder {
		terms, position = q.o.Keys.OrderTerms(), `(`+q.o.Keys.OrderBy()+`)`
		boundary = `(select ` + q.o.Keys.OrderBy() + ` from ` + q.o.ByID + ` where ` + q.o.Qualified(q.o.ID) + ` = ` + boundary + `)`
	}
	operators := []string{` >= `, ` <= `, ` > `, ` <= `}
	if q.params.Descending {
		operators = []string{` >= `, ` <= `, ` < `, ` >= `}
	}
	for i, bound := range []any{q.from, q.to, q.after, end} {
		if bound != nil {
			r = r.And(` and `+position+operators[i]+boundary, bound)
		}
	}
	return r, terms
}

// windowEnd returns the last ID that a step examines, or nil if the step has no such bound.
func (q *search) windowEnd(ctx context.Context) (end any, err error) {
	if !q.windowed {
		return nil, nil
	}
	from, args := q.first(mapping.Range{Table: q.o.ByID, Where: `1 = 1`}, nil, 1)
	keys, err := q.o.Keys.Select(q.o.DB.With(ctx), from+` offset `+strconv.Itoa(timeWindow), args...)
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	return q.o.Keys.ID(keys[0]), nil
}

func (q *search) rangeOf(keys []mapping.SortKey) mapping.Range {
	in, args := q.o.Keys.In(keys)
	return mapping.Range{Table: q.o.ByID, Where: in, Args: args}
}

// sources returns the ranges of the plan, and its listed rows.
func (q *search) sources() []mapping.Range {
	ranges := slices.Clone(q.ranges)
	for chunk := range slices.Chunk(q.listed, mapping.MaxBatch) {
		ranges = append(ranges, q.rangeOf(chunk))
	}
	return ranges
}

// candidates returns at most 2n rows that include the first n of all ranges and listed rows.
// The database merges them, because only it knows the collation of the IDs.
func (q *search) candidates(ctx context.Context, end any, n int) (keys []mapping.SortKey, err error) {
	read := func(r mapping.Range) ([]mapping.SortKey, error) {
		from, args := q.first(r, end, n)
		return q.o.Keys.Select(q.o.DB.With(ctx), from, args...)
	}
	for _, r := range q.sources() {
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
