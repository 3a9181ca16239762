package sqldb

import (
	"cmp"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// expression stands for a part of an index that is not a column.
const expression = "(expression)"

// Index describes a valid index of a table.
type Index struct {
	Name    string
	Columns []string // the key, followed by the columns of PostgreSQL's INCLUDE
	Key     []string
	Where   string // the condition of a partial index
	Unique  bool
	Primary bool
	// Ordered is false for a PostgreSQL index other than a B-tree.
	Ordered bool
	// DefaultOrder is false if PostgreSQL sorts the first column by another operator class or collation than its own.
	DefaultOrder bool
	// HasSortOptions means that a column of a PostgreSQL index has DESC or NULLS FIRST.
	HasSortOptions bool
}

// BeginsWith reports whether these are the first columns of the index.
func (x Index) BeginsWith(columns ...string) bool {
	return len(x.Key) >= len(columns) && slices.Equal(x.Key[:len(columns)], columns)
}

func (x Index) String() string {
	s := fmt.Sprintf("%s (%s)", x.Name, strings.Join(x.Columns, ", "))
	if x.Where != "" {
		s += " where " + x.Where
	}
	return s
}

// Indexes returns the indexes of a table in the order of their names.
func Indexes(q Querier, d Dialect, table string) ([]Index, error) {
	schema, name := SplitName(table)
	return readIndexes(q, d, schema, name)
}

func readIndexes(q Querier, d Dialect, schema, name string) (indexes []Index, err error) {
	query, args := d.indexesQuery(schema, name)
	err = q.Rows(func(r *sql.Rows) error {
		var x Index
		var column sql.NullString
		var inKey bool
		if err := r.Scan(&x.Name, &x.Unique, &x.Primary, &x.Where, &x.Ordered, &x.DefaultOrder, &x.HasSortOptions, &column, &inKey); err != nil {
			return err
		}
		if n := len(indexes); n == 0 || indexes[n-1].Name != x.Name {
			indexes = append(indexes, x)
		}
		last := &indexes[len(indexes)-1]
		if last.Columns = append(last.Columns, cmp.Or(column.String, expression)); inKey {
			last.Key = slices.Clip(last.Columns)
		}
		return nil
	}, query, args...)
	return indexes, err
}

// UniqueKeys returns the lists of columns that are unique among all rows of a table.
func UniqueKeys(q Querier, d Dialect, schema, name string) (keys [][]string, err error) {
	indexes, err := readIndexes(q, d, schema, name)
	for _, x := range indexes {
		if x.Unique && x.Where == "" && !slices.Contains(x.Key, expression) {
			keys = append(keys, x.Key)
		}
	}
	return keys, err
}
