package query

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const (
	// maxKeyRows limits the rows that are read for a set of keys.
	maxKeyRows = 20_000
	// successorWindow limits the rows that are searched for a set of keys without an index on the key.
	successorWindow = 10_000
)

// CountBlocked implements store.RowStore.
func (in *Inspector) CountBlocked(ctx context.Context, events []store.Entry) (store.Count, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	count, err := in.countBlocked(ctx, events)
	return count, in.wrap("count blocked events", err)
}

func (in *Inspector) countBlocked(ctx context.Context, events []store.Entry) (count store.Count, _ error) {
	o := in.o
	byRow, keys := indexEvents(events)
	given := func(row string) bool { return byRow[row] != nil }
	s, err := in.snapshot(ctx)
	if err == nil {
		err = s.loadBlockers(ctx, keys)
	}
	if err != nil {
		return count, err
	}
	maps.DeleteFunc(keys, func(key string, _ bool) bool {
		head, unmapped := s.live.Heads[key], s.unmapped.Blockers[key]
		return (head == nil || !given(o.Keys.RowID(head.Key))) && (unmapped == "" || !given(o.Keys.RowID(unmapped)))
	})
	if len(keys) == 0 {
		return count, nil
	}
	rows, err := s.entriesOfKeys(ctx, keys, o.ByStatus+` where `+o.Where.Pending, ``)
	for i := range rows {
		if blocker, _ := rows[i].entry.Blocker(); given(blocker) && !given(rows[i].entry.Row) {
			count.N++
		}
	}
	count.Estimate = len(rows) == maxKeyRows
	return count, err
}

// Blockers implements store.RowStore.
func (in *Inspector) Blockers(ctx context.Context) ([]store.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	o, live := in.o, state.NewStateSet(in.o.Keys)
	if err := o.States.EachLive(o.DB.With(ctx), live.Add, ` and holds = 1`); err != nil {
		return nil, in.wrap("read the blocking events", err)
	}
	var blockers []store.Entry
	for key, head := range live.Heads {
		e := store.Entry{Row: o.Keys.RowID(head.Key), Key: key, State: store.Waiting}
		if head.Is(state.Failed) || head.Isolated() {
			e.State = store.Failed
		} else if head.Is(state.Publishing) && head.LastFailure == 0 {
			continue
		}
		blockers = append(blockers, e)
	}
	return blockers, nil
}

// WithPublishedSuccessors implements store.RowStore.
func (in *Inspector) WithPublishedSuccessors(ctx context.Context, events []store.Entry) (ordered []store.Entry, complete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	rows, complete, err := in.readPublished(ctx, events)
	if err == nil {
		ordered, err = mergeInOrder(ctx, in.o, events, rows)
	}
	return ordered, complete, in.wrap("find the later events of keys", err)
}

// readPublished reads the published rows that can follow some events on their keys.
func (in *Inspector) readPublished(ctx context.Context, events []store.Entry) (rows []entryRow, complete bool, err error) {
	o := in.o
	if len(events) == 0 || o.Delivered == mapping.ByDelete {
		return nil, true, nil
	}
	r := newSuccessorRange(o, events)
	if hasKeyIndex(o.Table) {
		r.order, complete = ``, true
	} else if complete, err = r.limitToWindow(ctx); err != nil || !complete && r.order == `` {
		return nil, false, err
	}
	s, err := in.snapshot(ctx)
	if err != nil {
		return nil, false, err
	}
	_, keys := indexEvents(events)
	rows, err = s.entriesOfKeys(ctx, keys, r.from()+` and `+o.Where.State+` = '`+mapping.Published+`'`, r.order)
	complete = complete && len(rows) < maxKeyRows
	return slices.DeleteFunc(rows, func(r entryRow) bool { return r.entry.State != store.Published || !keys[r.entry.Key] }), complete, err
}

// mergeInOrder returns the events that still exist and the entries of rows, each once, in the order of delivery.
func mergeInOrder(ctx context.Context, o *state.Outbox, events []store.Entry, rows []entryRow) (ordered []store.Entry, _ error) {
	byRow, _ := indexEvents(events)
	keys, err := o.Keys.Lookup(o.DB.With(ctx), o.Keys.ParseIDs(slices.Collect(maps.Keys(byRow))))
	if err != nil {
		return nil, err
	}
	for i := range rows {
		if r := &rows[i]; byRow[r.entry.Row] == nil {
			byRow[r.entry.Row], keys = &r.entry, append(keys, r.Key)
		}
	}
	slices.SortFunc(keys, func(a, b mapping.SortKey) int {
		if o.Keys.Precedes(a, b) {
			return -1
		}
		return 1
	})
	for _, key := range keys {
		if e := byRow[o.Keys.RowID(key)]; e != nil {
			ordered = append(ordered, *e)
		}
	}
	return ordered, nil
}

func indexEvents(events []store.Entry) (byRow map[string]*store.Entry, keys map[string]bool) {
	byRow, keys = map[string]*store.Entry{}, map[string]bool{}
	for i := range events {
		byRow[events[i].Row], keys[events[i].Key] = &events[i], true
	}
	return byRow, keys
}

// successorRange is a part of the table that includes the published rows from a position on. A position is
// an ID or a creation time in microseconds, whichever determines the order of delivery.
type successorRange struct {
	o     *state.Outbox
	where string
	order string // newest first; empty if no index has the positions, and the range is then the whole table
	byID  bool
	start int64
}

// newSuccessorRange returns the range that starts at the oldest of some events.
func newSuccessorRange(o *state.Outbox, events []store.Entry) *successorRange {
	r := &successorRange{o: o, where: `1 = 1`, byID: canSample(o)}
	positions := make([]int64, len(events))
	for i := range events {
		if r.byID {
			positions[i], _ = strconv.ParseInt(events[i].Row, 10, 64) // a larger unsigned ID yields the maximum
		} else {
			positions[i] = events[i].CreatedAt.UnixMicro()
		}
	}
	r.start = slices.Min(positions)
	column := o.CreatedAt
	if r.byID {
		column = o.ID
	} else if len(o.OrderColumns) == 0 || o.OrderColumns[0].Name != column || r.bound() == `` {
		return r
	}
	switch {
	case o.SortsEachStatus(column) && o.Status.Published != "NULL":
		// With a single value, PostgreSQL ignores the status in the order, and can choose another index.
		r.where = o.Where.StatusIn([]string{o.Status.Published, o.Status.Published})
		r.order = ` order by ` + o.Qualified(o.Status.Column) + ` desc, ` + o.Qualified(column) + ` desc`
	case r.byID || o.LeadsIndex(column):
		r.order = ` order by ` + o.Qualified(column) + ` desc`
	default:
		return r
	}
	r.where += r.bound()
	return r
}

func (r *successorRange) from() string { return r.o.Quoted + ` where ` + r.where }

// bound returns the end of a condition for the rows from start on, or "" if no index could serve it.
func (r *successorRange) bound() string {
	if r.byID {
		return ` and ` + r.o.Qualified(r.o.ID) + ` >= ` + strconv.FormatInt(r.start, 10)
	}
	return r.o.Times.IndexRange(r.o.CreatedAt, time.UnixMicro(r.start), time.Time{})
}

// limitToWindow reports whether the range has at most successorWindow rows. If it has more, and has
// an order, it keeps only the newest.
func (r *successorRange) limitToWindow(ctx context.Context) (complete bool, _ error) {
	o, position := r.o, `0`
	if r.byID {
		position = o.Qualified(o.ID)
	} else if r.order != `` {
		position = o.Times.Micros(o.CreatedAt)
	}
	var edge sql.NullString
	err := o.DB.Row(ctx, []any{&edge}, `select `+position+` from `+r.from()+r.order+` limit 1 offset `+strconv.Itoa(successorWindow))
	if errors.Is(err, sql.ErrNoRows) {
		return true, nil
	}
	if r.order != `` {
		r.start, _ = strconv.ParseInt(edge.String, 10, 64) // without a position, the earlier bound remains
		r.where += r.bound()
	}
	if r.byID { // the server can choose the primary key, in which a backlog follows the window
		r.where += ` and ` + position + ` <= (select ` + position + ` from ` + r.from() + r.order + ` limit 1)`
	}
	return false, err
}

// entriesOfKeys reads up to maxKeyRows rows. They can have other keys if SQL cannot select these.
// from ends with a condition.
func (s *snapshot) entriesOfKeys(ctx context.Context, keys map[string]bool, from, order string) ([]entryRow, error) {
	where, args := keysCondition(s.o.Table, keys)
	return s.entries(ctx, s.o.Records.Bare, from+where+order+` limit ?`, append(args, maxKeyRows)...)
}

// keyColumns returns the settings from which a row can get its ordering key.
func keyColumns(t *mapping.Table) []string {
	switch c := t.Columns[t.Key]; {
	case t.Key == "":
		return []string{t.AggregateID}
	case t.AggregateID == "" || c != nil && !c.Nullable:
		return []string{t.Key}
	}
	return []string{t.Key, t.AggregateID}
}

func hasKeyIndex(t *mapping.Table) bool {
	return !slices.ContainsFunc(keyColumns(t), func(column string) bool { return !t.LeadsIndex(column) })
}

// keysCondition returns the end of a condition that selects at least the rows of some keys. It lists
// the values instead of passing an array, so that PostgreSQL can hash them.
func keysCondition(t *mapping.Table, keys map[string]bool) (where string, args []any) {
	var terms []string
	for _, column := range keyColumns(t) {
		var values []any
		for key := range keys {
			equals, value := columnEquals(t, column, key)
			if equals == "" || mapping.IsExpression(column) {
				return ``, nil
			}
			values = append(values, value...)
		}
		if len(values) > 0 {
			list := strings.Repeat(`, `+t.Placeholder(t.Columns[column]), len(values))[2:]
			terms, args = append(terms, t.Quote(column)+` in (`+list+`)`), append(args, values...)
		}
	}
	return ` and (` + cmp.Or(strings.Join(terms, ` or `), `1 = 0`) + `)`, args
}
