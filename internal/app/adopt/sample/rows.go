package sample

import (
	"strconv"
	"strings"
)

// Row holds the non-NULL values of a row by column name. Timestamps are seconds since
// 1970, and long values are truncated.
type Row map[string]string

// Rows is a part of the sample.
type Rows []Row

// Has reports whether a column is neither NULL nor empty.
func (r Row) Has(column string) bool { return r[column] != "" }

// Integer returns a column's value, or 0 if it is NULL or not an integer.
func (r Row) Integer(column string) int64 {
	n, _ := strconv.ParseInt(r[column], 10, 64)
	return n
}

// Seconds returns a time column's value. The unit of a numeric time follows from its magnitude.
func (r Row) Seconds(column string) (float64, bool) {
	n, err := strconv.ParseFloat(r[column], 64)
	switch {
	case n > 1e14:
		n /= 1e6
	case n > 1e11:
		n /= 1e3
	}
	return n, err == nil
}

// Status returns a column's value as a mapping spells it.
func (r Row) Status(column string) string {
	if value, ok := r[column]; ok {
		return value
	}
	return "NULL"
}

// Where returns the rows that match.
func (s Rows) Where(match func(Row) bool) (out Rows) {
	for _, r := range s {
		if match(r) {
			out = append(out, r)
		}
	}
	return out
}

// CountSet counts the rows in which a column is not NULL, empty or zero.
func (s Rows) CountSet(column string) int {
	return len(s.Where(func(r Row) bool { return r.Has(column) && r[column] != "0" }))
}

// Bounds returns the minimum and maximum of an integer column. There must be at least one row.
func (s Rows) Bounds(column string) (low, high int64) {
	low, high = s[0].Integer(column), s[0].Integer(column)
	for _, r := range s {
		low, high = min(low, r.Integer(column)), max(high, r.Integer(column))
	}
	return low, high
}

// GroupBy groups the rows by the values of some columns.
func (s Rows) GroupBy(columns ...string) map[string]Rows {
	groups := map[string]Rows{}
	values := make([]string, len(columns))
	for _, r := range s {
		for i, column := range columns {
			values[i] = r[column]
		}
		key := strings.Join(values, "\x00")
		groups[key] = append(groups[key], r)
	}
	return groups
}

// CountPresent counts the rows in which a column is not NULL or empty.
func (s Rows) CountPresent(column string) int {
	return len(s.Where(func(r Row) bool { return r.Has(column) }))
}
