package query

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// maxSorted is the most rows that the server should sort for each page. A larger range is dense enough
// to be found along the primary key.
const maxSorted = 25_000

// plan lists where the rows that a search wants can be. It may include other rows.
type plan struct {
	o      *state.Outbox
	snap   *snapshot
	params store.ScanParams
	sorted string // the first column of the search's order

	ranges   []mapping.Range
	listed   []mapping.SortKey // candidates whose state is not in the event table
	windowed bool              // a filter without an index applies to the whole table
}

func (p *plan) timed() bool { return !p.params.Since.IsZero() || !p.params.Until.IsZero() }

// includesHistory reports whether the search wants finished rows, which can be almost the whole table.
func (p *plan) includesHistory() bool {
	inHistory := func(s store.State) bool { return s == store.Published || s == store.Excluded || s == store.Unchanged }
	return len(p.params.States) == 0 || slices.ContainsFunc(p.params.States, inHistory)
}

// build sets the sources of candidates.
func (p *plan) build(ctx context.Context) error {
	o := p.o
	p.ranges, p.listed = nil, nil
	switch {
	case p.params.Rows != nil:
		if ids := o.Keys.ParseIDs(p.params.Rows); len(ids) > 0 {
			in, args := o.Keys.InIDs(ids)
			p.ranges = []mapping.Range{{Table: o.ByID, Where: in, Args: args}}
		}
	case p.params.Batch != "":
		return p.addMembers(ctx)
	case p.params.Expired:
		if o.ExpiresAt != "" {
			p.addStatus(mapping.Range{Table: o.ByStatus, Where: o.Where.Expired})
		}
	case p.includesHistory():
		return p.addHistory(ctx)
	default:
		for _, wanted := range p.params.States {
			if err := p.addState(ctx, wanted); err != nil {
				return err
			}
		}
		return p.relaxLargeRanges(ctx)
	}
	return nil
}

// addHistory adds the rows of all states. It uses an index on the creation time for that order, and
// for a short range of time.
func (p *plan) addHistory(ctx context.Context) error {
	o := p.o
	if p.params.Key == "" && sortsByTime(o.Mapping) && (p.sorted != o.ID || p.timed()) {
		if err := p.addByTime(ctx); err != nil || p.sorted != o.ID {
			return err
		}
		if large, err := p.hasLargeRange(ctx); err != nil || !large {
			return err
		}
		p.ranges = nil
	}
	p.windowed = p.timed() && p.params.Key == ""
	p.addRange(mapping.Range{Table: o.ByID, Where: `1 = 1`})
	return nil
}

// addByTime adds all rows, as ranges that an index has in the order of their creation.
func (p *plan) addByTime(ctx context.Context) error {
	o := p.o
	statuses, err := sortedParts(o.DB.With(ctx), o.Mapping, o.CreatedAt)
	if err != nil {
		return err
	}
	for _, where := range statuses {
		r := mapping.Range{Table: o.Quoted, Where: where}.And(o.Times.IndexRange(o.CreatedAt, p.params.Since, p.params.Until))
		if p.sorted == o.ID { // no index has this order
			r.Lead = []string{`(` + o.Qualified(o.CreatedAt) + ` <> ` + o.Qualified(o.CreatedAt) + `)`}
		}
		p.addRange(r)
	}
	return nil
}

// relaxLargeRanges lets PostgreSQL follow the primary key after the first page, if it would otherwise
// sort a large range again for each.
func (p *plan) relaxLargeRanges(ctx context.Context) error {
	o := p.o
	if p.params.After == "" || p.sorted != o.ID || o.Kind() != outrider.Postgres || o.PendingIndex(o.ID) != "" || o.SortsUndelayed(o.ID) {
		return nil
	}
	large, err := p.hasLargeRange(ctx)
	for i := 0; large && i < len(p.ranges); i++ {
		p.ranges[i].Lead = nil
	}
	return err
}

// hasLargeRange reports whether a range with a Lead has more than maxSorted rows.
func (p *plan) hasLargeRange(ctx context.Context) (large bool, err error) {
	var probes string
	var args []any
	for _, r := range p.ranges {
		if r.Lead != nil {
			probes += fmt.Sprintf(` or (select 1 from %s limit 1 offset %d) is not null`, r.From(), maxSorted)
			args = append(args, r.Args...)
		}
	}
	if probes != "" {
		err = p.o.DB.Row(ctx, []any{&large}, `select false`+probes, args...)
	}
	return large, err
}

func (p *plan) addState(ctx context.Context, wanted store.State) error {
	o := p.o
	dueColumn := o.NextAttempt
	if o.DelaysInClaimedAt() {
		dueColumn = o.ClaimedAt
	}
	switch pending := o.Where.PendingByStatus(p.sorted); wanted {
	case store.Failed:
		if !o.HasFailedStatus() {
			return p.addListed(ctx, `live = 1 and state = 'FAILED'`)
		}
		if err := p.addLocated(ctx, o.Status.Failed, p.snap.failed); err != nil {
			return err
		}
		return p.addListed(ctx, `live = 1 and `+state.IsIsolated)
	case store.Discarded:
		if !o.HasDiscardedStatus() {
			return p.addListed(ctx, `live = 0 and state = 'DISCARDED'`)
		}
		p.addStatus(o.Where.StatusRange(o.Status.Discarded, p.sorted))
	case store.InHand:
		if o.MarksClaims() {
			if err := p.addLocated(ctx, o.Status.Publishing, p.snap.claimed); err != nil {
				return err
			}
		}
		p.listed = slices.AppendSeq(p.listed, maps.Keys(p.snap.inFlight))
		return p.addListed(ctx, `live = 1 and state = 'PUBLISHING'`)
	case store.Waiting:
		p.addWithTime(pending, dueColumn)
		return p.addListed(ctx, `live = 1 and state in ('WAITING', 'PUBLISHING')`)
	case store.Scheduled:
		p.addWithTime(pending, dueColumn)
		p.addWithTime(pending, o.AvailableAt)
		for i := 0; o.MinAge > 0 && i < len(pending); i++ {
			p.addRange(pending[i].And(` and ` + mapping.Unless(o.Where.Aged)))
		}
	default:
		p.addStatus(pending...)
	}
	return nil
}

// addLocated adds the rows with a status for which a table can lack an index.
func (p *plan) addLocated(ctx context.Context, status string, locate func(context.Context) (mapping.Range, error)) error {
	r, err := locate(ctx)
	switch {
	case err != nil:
	case p.snap.located.Scanned():
		p.addRange(r)
	default:
		p.addStatus(p.o.Where.StatusRange(status, p.sorted))
	}
	return err
}

// addStatus adds the rows with a status. An index on the status and available_at has the rows
// without a delay in order, so only the others need sorting.
func (p *plan) addStatus(ranges ...mapping.Range) {
	p.addWithTime(ranges, p.o.AvailableAt)
	for _, r := range ranges {
		p.addRange(p.o.Where.OnlyUndelayed(r, p.sorted))
	}
}

// addWithTime adds the rows of some ranges that have a time in a column, if it is mapped.
func (p *plan) addWithTime(ranges []mapping.Range, column string) {
	if column == "" {
		return
	}
	for _, r := range ranges {
		p.addRange(r.And(` and ` + p.o.Quote(column) + ` is not null`))
	}
}

// addRange adds a range, narrowed to the key and the creation times.
func (p *plan) addRange(r mapping.Range) {
	o := p.o
	if key, args := keyCondition(o, p.params.Key); key != "" {
		r = r.And(` and `+key, args...)
		r.Table = o.Quoted
	}
	if since := p.params.Since; !since.IsZero() {
		r.Where += fmt.Sprintf(` and %s >= %d`, o.Times.Micros(o.CreatedAt), since.UnixMicro())
	}
	if until := p.params.Until; !until.IsZero() { // search.matches applies the exact bound
		r.Where += fmt.Sprintf(` and %s <= %d`, o.Times.Micros(o.CreatedAt), until.UnixMicro())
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
func keyCondition(o *state.Outbox, key string) (string, []any) {
	t := o.Table
	aggregate, args := columnEquals(t, t.AggregateID, key)
	if len(args) == 1 && o.NativeTasks {
		return `(` + aggregate + ` or ` + state.FailedKeyColumn + ` = ?)`, []any{args[0], args[0]}
	}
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
