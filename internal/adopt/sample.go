package adopt

import (
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// sampleRow holds the non-NULL values of a row by column name. Timestamps are seconds since
// 1970, and long values are truncated.
type sampleRow map[string]string

func (r sampleRow) has(column string) bool { return r[column] != "" }

// integer returns a column's value, or 0 if it is NULL or not an integer.
func (r sampleRow) integer(column string) int64 {
	n, _ := strconv.ParseInt(r[column], 10, 64)
	return n
}

// seconds returns a time column's value. The unit of a numeric time follows from its magnitude.
func (r sampleRow) seconds(column string) (float64, bool) {
	n, err := strconv.ParseFloat(r[column], 64)
	switch {
	case n > 1e14:
		n /= 1e6
	case n > 1e11:
		n /= 1e3
	}
	return n, err == nil
}

// status returns a column's value as a mapping spells it.
func (r sampleRow) status(column string) string {
	if value, ok := r[column]; ok {
		return value
	}
	return "NULL"
}

// rowSet is a part of the sample.
type rowSet []sampleRow

func (s rowSet) where(match func(sampleRow) bool) (out rowSet) {
	for _, r := range s {
		if match(r) {
			out = append(out, r)
		}
	}
	return out
}

// countSet counts the rows in which a column is not NULL, empty or zero.
func (s rowSet) countSet(column string) int {
	return len(s.where(func(r sampleRow) bool { return r.has(column) && r[column] != "0" }))
}

// bounds returns the minimum and maximum of an integer column. The set must not be empty.
func (s rowSet) bounds(column string) (low, high int64) {
	low, high = s[0].integer(column), s[0].integer(column)
	for _, r := range s {
		low, high = min(low, r.integer(column)), max(high, r.integer(column))
	}
	return low, high
}

func (s rowSet) groupBy(columns ...string) map[string]rowSet {
	groups := map[string]rowSet{}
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

// readSample reads the rows that serve as evidence for the purpose of each column.
func (l *look) readSample() error {
	var denied, names, terms []string
	if l.dialect == outrider.Postgres {
		var err error
		denied, err = l.list(`select attname from pg_attribute where attrelid = to_regclass(` + l.text(l.table) + `) and not has_column_privilege(attrelid, attnum, 'select')`)
		if err != nil {
			return err
		}
	}
	for i, c := range l.columns {
		if !slices.Contains(denied, c.Name) {
			names, terms = append(names, c.Name), append(terms, l.sampleTerm(c)+" as sampled_"+strconv.Itoa(i))
		}
	}
	if len(terms) == 0 {
		terms = []string{"1"} // let the server report the missing privilege
	}
	values := make([]sql.NullString, len(terms)+1) // row_id comes first
	dest := make([]any, len(values))
	for i := range values {
		dest[i] = &values[i]
	}
	err := l.query(`select * from `+l.sample(strings.Join(terms, ", ")), func(rows *sql.Rows) error {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		r := sampleRow{}
		for i, name := range names {
			if v := values[i+1]; v.Valid {
				r[name] = v.String
			}
		}
		l.sampled = append(l.sampled, r)
		return nil
	})
	// A policy that reads an unset parameter fails the query. Report the cause, not the symptom.
	if err != nil && l.dialect == outrider.Postgres {
		if cause := rowstore.CheckRowSecurity(l.ctx, l.db, l.Table); errors.Is(cause, rowstore.ErrRowSecurity) {
			return errors.Join(cause, err)
		}
	}
	return err
}

// sampleTerm is the SQL expression for a column's value in a sampleRow.
func (l *look) sampleTerm(c rowstore.Column) string {
	name := l.quote(c.Name)
	switch {
	case c.Is("truth") && l.dialect == outrider.MySQL: // TINYINT(1) also holds other numbers
		return "case " + name + " + 0 when 0 then 'false' when 1 then 'true' else concat(" + name + " + 0) end"
	case c.Is("truth"):
		return "case when " + name + " then 'true' when not " + name + " then 'false' end"
	case isJSON(c): // converting a document to text would read all of it
		return "case when " + name + " is not null then 'json' end"
	case c.Is("bytes"):
		return "substr(" + name + ", 1, 200)"
	case l.dialect == outrider.Postgres && c.Is("time"):
		return "extract(epoch from " + name + ")::text"
	case l.dialect == outrider.Postgres:
		return "substr(" + name + "::text, 1, 200)"
	case l.dialect == outrider.MySQL && c.Is("time"):
		return "timestampdiff(microsecond, '1970-01-01', " + name + ") / 1000000"
	case l.dialect == outrider.MySQL:
		return "substr(" + name + ", 1, 200)"
	}
	return "coalesce(case when " + name + " glob '????-??-??*' then unixepoch(" + name + ", 'subsec') end, substr(" + name + ", 1, 200))"
}

func isJSON(c rowstore.Column) bool { return strings.HasPrefix(strings.ToLower(c.Type), "json") }

// column returns the named column, or the zero Column.
func (l *look) column(name string) rowstore.Column {
	if i := slices.IndexFunc(l.columns, func(c rowstore.Column) bool { return c.Name == name }); i >= 0 {
		return l.columns[i]
	}
	return rowstore.Column{}
}

func (l *look) rowsWithStatus(column, value string) rowSet {
	return l.sampled.where(func(r sampleRow) bool { return r.status(column) == value })
}

func (l *look) deliveredRows() rowSet {
	if s := l.Table.Status; s != nil {
		return l.rowsWithStatus(s.Column, s.Published)
	}
	return l.sampled.where(func(r sampleRow) bool { return r.has(l.Table.PublishedAt) })
}

func (l *look) pendingRows() rowSet {
	if s := l.Table.Status; s != nil {
		return l.rowsWithStatus(s.Column, s.Pending)
	}
	return l.sampled.where(func(r sampleRow) bool { return !r.has(l.Table.PublishedAt) })
}

// unattempted returns the rows that record no delivery attempt.
func (l *look) unattempted(rows rowSet) rowSet {
	for _, name := range l.counters {
		rows = rows.where(func(r sampleRow) bool { return r.integer(name) == 0 })
	}
	return rows
}
