package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

var (
	sequenceNames = []string{"sequence", "sequencenumber", "seq", "position", "globalposition", "offset"}
	versionNames  = []string{"aggregateversion", "streamversion", "entityversion", "version", "eventversion", "rowversion", "revision"}
)

// chooseOrder returns the column that orders the events of a key, and why. "" means the id.
func (l *look) chooseOrder(counted []string) (column, why string) {
	t := &l.Table
	numeric := isNumber(l.column(t.ID))
	doubt := t.ID + " is not a sequential number"
	if numeric {
		doubt = l.orderDoubt(t.ID, counted)
	}
	counter := slices.IndexFunc(counted, func(name string) bool { return l.orderDoubt(name, counted) == "" })
	candidates := versionNames
	if doubt != "" { // a name such as position is too weak to override a reliable id
		candidates = slices.Concat(versionNames, sequenceNames)
	}
	for _, name := range candidates {
		for _, c := range l.columns {
			if plain(c.Name) != name || !isNumber(c) || c.Name == t.ID || slices.Contains(counted, c.Name) {
				continue
			}
			if counter >= 0 && l.uniquePerKey(c.Name) == "" {
				continue // values alone do not override a number that the database assigns
			}
			if reason := l.numbersEvents(c.Name); reason != "" && !l.mayBeSchemaVersion(c.Name) && (doubt != "" || !l.increasesWithID(c.Name)) {
				return c.Name, reason
			}
		}
	}
	if doubt == "" {
		return "", ""
	}
	if counter >= 0 {
		return counted[counter], "the database increments it for each row; " + doubt
	}
	sequential := func(c rowstore.Column) bool {
		return !numeric && isNumber(c) && !slices.Contains(counted, c.Name) && l.contradictedByTime(c.Name, false) == ""
	}
	if c := l.find(sequential, sequenceNames...); c != nil {
		return c.Name, doubt
	}
	if t.CreatedAt != "" && !l.column(t.CreatedAt).Touched {
		return t.CreatedAt, doubt + "; equal times are ordered by " + t.ID
	}
	return "", ""
}

// orderDoubt returns why a numeric column may not increase in insertion order, or "".
func (l *look) orderDoubt(column string, counted []string) string {
	if reason := l.outOfOrder(column, counted); reason != "" {
		return reason
	}
	if !slices.Contains(counted, column) {
		return column + " is not an auto-increment column, and applications often allocate ids in blocks"
	}
	return ""
}

// outOfOrder returns evidence that a column's values are not assigned in order, or "".
func (l *look) outOfOrder(column string, counted []string) string {
	return cmp.Or(l.sequenceBlocks(column), l.contradictedByTime(column, slices.Contains(counted, column)))
}

// sequenceBlocks describes a column's PostgreSQL sequence if it hands out blocks of values.
func (l *look) sequenceBlocks(column string) string {
	if l.dialect != outrider.Postgres {
		return ""
	}
	settings, _ := l.list(`select s.seqrelid::regclass || ' has INCREMENT ' || s.seqincrement || ' and CACHE ' || s.seqcache
		from pg_attribute a left join pg_attrdef f on f.adrelid = a.attrelid and f.adnum = a.attnum
		join pg_sequence s on s.seqrelid = to_regclass(pg_get_serial_sequence(a.attrelid::regclass::text, a.attname))
			or s.seqrelid in (select refobjid from pg_depend where classid = 'pg_attrdef'::regclass and objid = f.oid and refclassid = 'pg_class'::regclass)
		where a.attrelid = to_regclass(` + l.text(l.table) + `) and a.attname = ` + l.text(column) + ` and (s.seqincrement <> 1 or s.seqcache > 1)`) // the rows are checked as well
	if len(settings) == 0 {
		return ""
	}
	return "sequence " + settings[0] + ", so writers can take values of " + column + " in blocks"
}

// contradictedByTime returns evidence that ordering by a column reverses events of a key, or "".
// Concurrent writers and clock changes cause small or rare inversions, which are ignored.
func (l *look) contradictedByTime(column string, autoIncrement bool) string {
	created := l.Table.CreatedAt
	if created == "" {
		return ""
	}
	tolerance, minInverted := 0.5, 1
	switch {
	case autoIncrement: // more reliable than the writers' clocks
		tolerance, minInverted = 60, 3
	case l.dialect == outrider.Postgres && now.MatchString(l.defaultOf(created)):
		tolerance = 60 // the start of the transaction, not the time of the insert
	}
	inverted, pairs := l.timeInversions(column, tolerance)
	if inverted < minInverted || inverted*100 <= pairs {
		return ""
	}
	return fmt.Sprintf("%s contradicts the order of %s in %d of %d pairs of consecutive events", created, column, inverted, pairs)
}

// timeInversions counts the pairs of consecutive events, in the order of a column, whose creation
// time decreases by more than tolerance seconds.
func (l *look) timeInversions(column string, tolerance float64) (inverted, pairs int) {
	created := l.Table.CreatedAt
	if created == "" || l.column(created).Touched {
		return 0, 0
	}
	l.eachPair(column, func(previous, next sampleRow) {
		before, _ := previous.seconds(created)
		if after, ok := next.seconds(created); ok && before-after > tolerance {
			inverted++
		}
		pairs++
	})
	return inverted, pairs
}

// mayBeSchemaVersion reports whether a column may differ within each key only by coincidence.
// Events are often microseconds apart, so the share of inversions matters here, not their size.
func (l *look) mayBeSchemaVersion(column string) bool {
	inverted, pairs := l.timeInversions(column, 0)
	// A fixed life cycle also makes an aggregate version constant per event type. An index or
	// an explicit name distinguishes it from a schema version.
	name := plain(column)
	if l.uniquePerKey(column) != "" || name == "aggregateversion" || name == "streamversion" || slices.Contains(sequenceNames, name) {
		return inverted*2 > pairs
	}
	t := &l.Table
	constantPerType := len(l.sampled.groupBy(t.AggregateType, t.Type, column)) == len(l.sampled.groupBy(t.AggregateType, t.Type))
	return constantPerType || inverted*10 > pairs
}

// uniquePerKey returns the name of an index that makes a column unique within each key, or "".
func (l *look) uniquePerKey(column string) string {
	t := &l.Table
	perEvent := func(name string) bool { return slices.Contains([]string{t.ID, t.EventID, t.Type, t.CreatedAt}, name) }
	for _, x := range l.indexes {
		if x.unique && slices.Contains(x.columns, column) && slices.Contains(x.columns, l.orderingKey()) && !slices.ContainsFunc(x.columns, perEvent) {
			return x.name
		}
	}
	return ""
}

func (l *look) increasesWithID(column string) bool {
	increases := true
	l.eachPair(l.Table.ID, func(previous, next sampleRow) {
		increases = increases && previous.integer(column) < next.integer(column)
	})
	return increases
}

// eachPair visits the consecutive rows of each key, in the order of an integer column.
func (l *look) eachPair(column string, visit func(previous, next sampleRow)) {
	for _, rows := range l.sampled.groupBy(l.Table.AggregateType, l.orderingKey()) {
		slices.SortStableFunc(rows, func(a, b sampleRow) int { return cmp.Compare(a.integer(column), b.integer(column)) })
		for i := 1; i < len(rows); i++ {
			visit(rows[i-1], rows[i])
		}
	}
}

func (l *look) orderingKey() string { return cmp.Or(l.Table.Key, l.Table.AggregateID) }

// numbersEvents returns evidence that a column numbers the events of each key, or "".
func (l *look) numbersEvents(column string) string {
	t := &l.Table
	key := l.orderingKey()
	if key == "" || slices.ContainsFunc(l.sampled, func(r sampleRow) bool { return !r.has(column) }) {
		return ""
	}
	if name := l.uniquePerKey(column); name != "" {
		return "the unique index " + name + " shows that it numbers the events of each " + key
	}
	if len(l.sampled.groupBy(t.AggregateType, key, column)) < len(l.sampled) || l.contradictedByTime(column, false) != "" {
		return ""
	}
	// An optimistic lock also differs between rows, but only if their delivery history differs.
	for _, state := range []rowSet{l.pendingRows(), l.deliveredRows()} {
		for _, rows := range state.groupBy(t.AggregateType, key, t.Attempts) {
			if low, high := rows.bounds(column); len(rows) > 1 && high-low == int64(len(rows)-1) {
				return "its values number the events of each " + key
			}
		}
	}
	return ""
}

// findIDOrder reports a mapping that orders events by a number that may not increase.
func (l *look) findIDOrder() {
	t := &l.Table
	var evidence string
	switch {
	case len(t.Order) > 0 && t.Order[0] != t.ID:
		evidence = l.sequenceBlocks(t.Order[0])
	case !isNumber(l.column(t.ID)):
	case len(t.Order) > 0: // the user has confirmed that the application's ids increase
		evidence = l.outOfOrder(t.ID, l.counted())
	default:
		evidence = l.orderDoubt(t.ID, l.counted())
	}
	if evidence != "" {
		l.found("id-order", "events are ordered by a number that may not increase with each insert, so events with the same key can be delivered out of order", evidence,
			"set order to a per-aggregate version or the creation time; if the application assigns increasing ids, set order: "+flowList(t.ID))
	}
}

// isRowID reports whether a column is an alias of SQLite's rowid.
func (l *look) isRowID(c rowstore.Column) bool {
	return l.dialect == outrider.SQLite && c.Key && strings.EqualFold(c.Type, "integer") && !slices.ContainsFunc(l.indexes, func(x index) bool { return x.primary })
}
