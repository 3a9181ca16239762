// Package library describes the tables of known outbox and job libraries. Each description follows
// the library's source code: it selects the rows that the library selects and builds the message that
// the library sends, and it states each difference.
//
//	if l := library.Recognize(table.Columns); l != nil {
//		mapping, err := l.Describe(table)
//	}
package library

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb/knowntable"
	"github.com/outrider-dev/outrider/rowstore"
)

// Library is one table layout of a library.
type Library struct {
	Name string
	// Jobs reports that the rows are jobs for the library's workers, and not messages.
	Jobs bool
	// Shared reports that the table also holds work of the application. A mapping without a
	// condition would send those rows and mark them as done.
	Shared bool

	// columns are the normalized names that the description needs.
	columns []string
	// accepts is a further test for column names that other tables have too. It can be nil.
	accepts  func([]rowstore.Column) bool
	describe func(*draft)
	// internal reports whether a row is work of the application. Its argument returns the value of a
	// column with a normalized name. It can be nil.
	internal func(value func(column string) string) bool
}

var libraries = []*Library{
	&modulith, &dotnetCAP, &eventuate, &massTransit, &brighter, &debezium, &gruelbox, &namastack,
	&watermillLog, &watermillQueue, &river, &delayedJob, &goodJob, &solidQueue,
}

// Recognize returns the library whose table has these columns, or nil. If several match, it
// returns the one that needs the most columns.
func Recognize(columns []rowstore.Column) (best *Library) {
	missing := func(name string) bool { return findColumn(columns, name) == nil }
	for _, l := range libraries {
		matches := !slices.ContainsFunc(l.columns, missing) && (l.accepts == nil || l.accepts(columns))
		if matches && (best == nil || len(l.columns) > len(best.columns)) {
			best = l
		}
	}
	return best
}

// InternalRows returns a test for the rows that a library's table holds for the application itself,
// which the application completes without a message. The test takes a row's values by column name.
// It is nil if the table has no such rows.
func InternalRows(columns []rowstore.Column) func(values map[string]string) bool {
	l := Recognize(columns)
	if l == nil || l.internal == nil {
		return nil
	}
	return func(values map[string]string) bool {
		return l.internal(func(column string) string {
			if c := findColumn(columns, column); c != nil {
				return values[c.Name]
			}
			return ""
		})
	}
}

// Describe returns the mapping for a table that Recognize attributed to l.
func (l *Library) Describe(t *sample.Table) (*Mapping, error) {
	d := &draft{source: t, sql: newSyntax(t.DB.Dialect), Mapping: Mapping{Reasons: map[string]string{}, Unused: map[string]string{}}}
	d.Table.Name = t.Name
	l.describe(d)
	return &d.Mapping, d.err
}

// findColumn returns the column with a normalized name, or nil. Letter case and underscores depend
// on the database and on the naming strategy of the application's ORM.
func findColumn(columns []rowstore.Column, normalized string) *rowstore.Column {
	for i, c := range columns {
		if knowntable.Normalize(c.Name) == normalized {
			return &columns[i]
		}
	}
	return nil
}
