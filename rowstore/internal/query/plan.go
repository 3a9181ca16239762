package query

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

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
		p.addWithTime(o.Where.Pending, o.NextAttempt)
		return p.addListed(ctx, `live = 1 and state in ('WAITING', 'PUBLISHING')`)
	case store.Scheduled:
		p.addWithTime(o.Where.Pending, o.NextAttempt)
		p.addWithTime(o.Where.Pending, o.AvailableAt)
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
	return `(` + own + ` or ` + t.Quote(t.Key) + ` is null and ` + aggregate + `)`, append(ownArgs, args...)
}

// columnEquals compares a column with a value in the column's type. It is "" if that is not possible.
func columnEquals(t *mapping.Table, column, text string) (string, []any) {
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
