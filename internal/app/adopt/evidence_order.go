package adopt

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// orderDoubt returns why a numeric column may not increase in insertion order, or "".
func (e *evidence) orderDoubt(column string, counted []string) string {
	if reason := e.outOfOrder(column, counted); reason != "" {
		return reason
	}
	if !slices.Contains(counted, column) {
		return column + " is not an auto-increment column, and applications often allocate ids in blocks"
	}
	return ""
}

// outOfOrder returns evidence that a column's values are not assigned in order, or "".
func (e *evidence) outOfOrder(column string, counted []string) string {
	return cmp.Or(e.table.SequenceBlocks(column), e.contradictedByTime(column, slices.Contains(counted, column)))
}

// randomUUID matches the values and the defaults of version 4 UUIDs.
var randomUUID = regexp.MustCompile(`(?i)^[0-9a-f]{8}-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}$|gen_random_uuid|uuid_generate_v4|uuidv4`)

// randomOrder returns evidence that the values of a text, binary or UUID column are random, or "".
func (e *evidence) randomOrder(c rowstore.Column) string {
	if !isID(c) {
		return ""
	}
	created := cmp.Or(e.mapping.CreatedAt, e.columnFor(createdRole))
	rows := e.table.Rows.Where(func(r sample.Row) bool { _, ok := r.Seconds(created); return ok && c.Name != created })
	slices.SortFunc(rows, func(a, b sample.Row) int { return strings.Compare(a[c.Name], b[c.Name]) })
	inverted := 0
	for i := 1; i < len(rows); i++ {
		before, _ := rows[i-1].Seconds(created)
		if after, _ := rows[i].Seconds(created); after < before {
			inverted++
		}
	}
	switch pairs := len(rows) - 1; {
	case inverted > 1 && 4*inverted > pairs:
		return fmt.Sprintf("%s contradicts the order of %s in %d of %d pairs of consecutive rows", created, c.Name, inverted, pairs)
	case e.table.AllMatch(c, randomUUID), len(e.table.Rows) == 0 && randomUUID.MatchString(e.table.Default(c.Name)):
		return c.Name + " holds random UUIDs"
	}
	return ""
}

// contradictedByTime returns evidence that ordering by a column reverses events of a key, or "".
// Concurrent writers and clock changes cause small or rare inversions, which are ignored.
func (e *evidence) contradictedByTime(column string, autoIncrement bool) string {
	created := e.mapping.CreatedAt
	if created == "" {
		return ""
	}
	tolerance, minInverted := 0.5, 1
	switch {
	case autoIncrement: // more reliable than the writers' clocks
		tolerance, minInverted = 60, 3
	case e.db.Dialect == outrider.Postgres && currentTime.MatchString(e.table.Default(created)):
		tolerance = 60 // the start of the transaction, not the time of the insert
	}
	inverted, pairs := e.timeInversions(column, tolerance)
	if inverted < minInverted || inverted*100 <= pairs {
		return ""
	}
	return fmt.Sprintf("%s contradicts the order of %s in %d of %d pairs of consecutive events", created, column, inverted, pairs)
}

// timeInversions counts the pairs of consecutive events, in the order of a column, whose creation
// time decreases by more than tolerance seconds.
func (e *evidence) timeInversions(column string, tolerance float64) (inverted, pairs int) {
	created := e.mapping.CreatedAt
	if created == "" || e.table.Column(created).Touched {
		return 0, 0
	}
	e.eachPair(column, func(previous, next sample.Row) {
		before, _ := previous.Seconds(created)
		if after, ok := next.Seconds(created); ok && before-after > tolerance {
			inverted++
		}
		pairs++
	})
	return inverted, pairs
}

// mayBeSchemaVersion reports whether a column may differ within each key only by coincidence.
// Events are often microseconds apart, so the share of inversions matters here, not their size.
func (e *evidence) mayBeSchemaVersion(column string) bool {
	inverted, pairs := e.timeInversions(column, 0)
	// A fixed life cycle also makes an aggregate version constant per event type. An index or
	// an explicit name distinguishes it from a schema version.
	name := plain(column)
	if e.uniquePerKey(column) != "" || name == "aggregateversion" || name == "streamversion" || slices.Contains(sequenceNames, name) {
		return inverted*2 > pairs
	}
	t := e.mapping
	constantPerType := len(e.table.Rows.GroupBy(t.AggregateType, t.Type, column)) == len(e.table.Rows.GroupBy(t.AggregateType, t.Type))
	return constantPerType || inverted*10 > pairs
}

// uniquePerKey returns the name of an index that makes a column unique within each key, or "".
func (e *evidence) uniquePerKey(column string) string {
	t := e.mapping
	perEvent := func(name string) bool { return slices.Contains([]string{t.ID, t.EventID, t.Type, t.CreatedAt}, name) }
	for _, x := range e.table.Indexes {
		if x.Unique && slices.Contains(x.Columns, column) && slices.Contains(x.Columns, e.orderingKey()) && !slices.ContainsFunc(x.Columns, perEvent) {
			return x.Name
		}
	}
	return ""
}

func (e *evidence) increasesWithID(column string) bool {
	increases := true
	e.eachPair(e.mapping.ID, func(previous, next sample.Row) {
		increases = increases && previous.Integer(column) < next.Integer(column)
	})
	return increases
}

// eachPair visits the consecutive rows of each key, in the order of an integer column.
func (e *evidence) eachPair(column string, visit func(previous, next sample.Row)) {
	for _, rows := range e.table.Rows.GroupBy(e.mapping.AggregateType, e.orderingKey()) {
		slices.SortStableFunc(rows, func(a, b sample.Row) int { return cmp.Compare(a.Integer(column), b.Integer(column)) })
		for i := 1; i < len(rows); i++ {
			visit(rows[i-1], rows[i])
		}
	}
}

func (e *evidence) orderingKey() string { return cmp.Or(e.mapping.Key, e.mapping.AggregateID) }

// numbersEvents returns evidence that a column numbers the events of each key, or "".
func (e *evidence) numbersEvents(column string) string {
	t := e.mapping
	key := e.orderingKey()
	if key == "" || slices.ContainsFunc(e.table.Rows, func(r sample.Row) bool { return !r.Has(column) }) {
		return ""
	}
	if name := e.uniquePerKey(column); name != "" {
		return "the unique index " + name + " shows that it numbers the events of each " + key
	}
	if len(e.table.Rows.GroupBy(t.AggregateType, key, column)) < len(e.table.Rows) || e.contradictedByTime(column, false) != "" {
		return ""
	}
	// An optimistic lock also differs between rows, but only if their delivery history differs.
	for _, state := range []sample.Rows{e.pendingRows(), e.deliveredRows()} {
		for _, rows := range state.GroupBy(t.AggregateType, key, t.Attempts) {
			if low, high := rows.Bounds(column); len(rows) > 1 && high-low == int64(len(rows)-1) {
				return "its values number the events of each " + key
			}
		}
	}
	return ""
}
