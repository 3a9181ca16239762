package sample

import (
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// MaxValueLength is the length at which a Row truncates values.
const MaxValueLength = 200

// Subquery returns a FROM item with the sample: the rows with the lowest and the highest IDs, or
// arbitrary rows if the ID has no index.
func (t *Table) Subquery(columns string) string {
	id := "null"
	if t.id != "" {
		id = t.DB.Quote(t.id)
	}
	rows := fmt.Sprintf("select %s as row_id, %s from %s", id, columns, t.Quoted)
	if !t.LeadsIndex(t.id) && !t.IsRowID(t.Column(t.id)) {
		return fmt.Sprintf("(%s limit %d) s", rows, MaxRows)
	}
	return fmt.Sprintf("(select * from (%[1]s order by %[2]s limit %[3]d) a union select * from (%[1]s order by %[2]s desc limit %[3]d) b) s", rows, id, MaxRows/2)
}

// Scope returns a remark on the size of the sample, or "" if it contains all rows.
func (t *Table) Scope() string {
	if !t.Partial() {
		return ""
	}
	return fmt.Sprintf(" (in a sample of %d rows)", len(t.Rows))
}

// AllMatch reports whether a column has sampled values and all of them match.
func (t *Table) AllMatch(c rowstore.Column, pattern *regexp.Regexp) bool {
	rows := t.Rows.Where(func(r Row) bool { return r.Has(c.Name) })
	return len(rows) > 0 && !slices.ContainsFunc(rows, func(r Row) bool { return !pattern.MatchString(r[c.Name]) })
}

// ReadRows reads the rows that serve as evidence for the purpose of each column.
func (t *Table) ReadRows(id string) error {
	t.id = id
	var names, terms []string
	if t.DB.Dialect == outrider.Postgres {
		var err error
		t.denied, err = t.DB.Strings(`select attname from pg_attribute where attrelid = to_regclass(` + t.DB.Literal(t.Quoted) + `) and not has_column_privilege(attrelid, attnum, 'select')`)
		if err != nil {
			return err
		}
	}
	for i, c := range t.Columns {
		if t.Readable(c.Name) {
			names, terms = append(names, c.Name), append(terms, t.sampleTerm(c)+" as sampled_"+strconv.Itoa(i))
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
	err := t.DB.Query(`select * from `+t.Subquery(strings.Join(terms, ", ")), func(rows *sql.Rows) error {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		r := Row{}
		for i, name := range names {
			if v := values[i+1]; v.Valid {
				r[name] = v.String
			}
		}
		t.Rows = append(t.Rows, r)
		return nil
	})
	// A policy that reads an unset parameter fails the query. Report the cause, not the symptom.
	if err != nil && t.DB.Dialect == outrider.Postgres {
		if cause := rowstore.CheckRowSecurity(t.DB.Context, t.DB.Pool, rowstore.Table{Name: t.Name, ID: id}); errors.Is(cause, rowstore.ErrRowSecurity) {
			return errors.Join(cause, err)
		}
	}
	return err
}

// sampleTerm is the SQL expression for a column's value in a Row.
func (t *Table) sampleTerm(c rowstore.Column) string {
	name, limit := t.DB.Quote(c.Name), strconv.Itoa(MaxValueLength)
	switch {
	case c.Is("truth") && t.DB.Dialect == outrider.MySQL: // TINYINT(1) also holds other numbers
		return "case " + name + " + 0 when 0 then 'false' when 1 then 'true' else concat(" + name + " + 0) end"
	case c.Is("truth"):
		return "case when " + name + " then 'true' when not " + name + " then 'false' end"
	case IsJSON(c): // converting a document to text would read all of it
		return "case when " + name + " is not null then 'json' end"
	case c.Is("bytes"):
		return "substr(" + name + ", 1, " + limit + ")"
	case t.DB.Dialect == outrider.Postgres && c.Is("time"):
		return "extract(epoch from " + name + ")::text"
	case t.DB.Dialect == outrider.Postgres:
		return "substr(" + name + "::text, 1, " + limit + ")"
	case t.DB.Dialect == outrider.MySQL && c.Is("time"):
		return "timestampdiff(microsecond, '1970-01-01', " + name + ") / 1000000"
	case t.DB.Dialect == outrider.MySQL:
		return "substr(" + name + ", 1, " + limit + ")"
	}
	return "coalesce(case when " + name + " glob '????-??-??*' then unixepoch(" + name + ", 'subsec') end, substr(" + name + ", 1, " + limit + "))"
}

// RowsWith returns the sampled rows that have a value in a column. "NULL" stands for NULL.
func (t *Table) RowsWith(column, value string) Rows {
	return t.Rows.Where(func(r Row) bool { return r.Status(column) == value })
}

// Values returns the distinct sampled values of a column, without NULL.
func (t *Table) Values(column string) []string {
	groups := t.Rows.GroupBy(column)
	delete(groups, "")
	return slices.Sorted(maps.Keys(groups))
}

// FrequentValues returns up to 20 values of a column, most frequent first.
func (t *Table) FrequentValues(column string) []string {
	words, err := t.DB.Strings(`select w from ` + t.Subquery(t.ValueSQL(column)+" as w") + ` where w is not null group by w order by count(*) desc, w limit 20`)
	if err != nil {
		return nil
	}
	return words
}

// Prefixes returns the beginnings of up to 100 distinct values of a text column. It does not need ReadRows.
func (t *Table) Prefixes(column string) []string {
	if !t.Readable(column) {
		return nil
	}
	values, _ := t.DB.Strings(`select distinct w from ` + t.Subquery(t.sampleTerm(t.Column(column))+" as w") + ` where w is not null order by w limit 100`) // DB counts the failure
	return values
}

// Count returns for each condition the number of sampled rows that meet it, or nil if that fails.
// A condition can contain the user's SQL, so the transaction is read-only.
func (t *Table) Count(conditions []string) []int64 {
	counts := make([]int64, len(conditions))
	var terms, totals []string
	var dest []any
	for i, condition := range conditions {
		name := "meets_" + strconv.Itoa(i)
		terms, totals, dest = append(terms, "case when "+condition+" then 1 end as "+name), append(totals, "count("+name+")"), append(dest, &counts[i])
	}
	query := `select ` + strings.Join(totals, ", ") + ` from ` + t.Subquery(strings.Join(terms, ", "))
	if known, ok := t.counts[query]; ok || len(conditions) == 0 || t.DB.Canceled > 0 {
		return known
	}
	if t.DB.readOnlyRow(t.DB.Context, query, dest) != nil {
		counts = nil
	}
	t.counts[query] = counts
	return counts
}

// AnyMeets reports whether a condition on some columns holds for a sampled row, or for a row of NULLs
// if there is none. It reports false if the query fails. The transaction is read-only, as in Count.
func (t *Table) AnyMeets(condition string, columns []rowstore.Column) bool {
	list := []string{"1 as outrider_row"}
	for _, c := range columns {
		list = append(list, t.DB.Quote(c.Name))
	}
	var n int64
	query := `select count(*) from (select 1 as outrider_one) one left join ` + t.Subquery(strings.Join(list, ", ")) + ` on 1 = 1 where ` + condition
	return t.DB.readOnlyRow(t.DB.Context, query, []any{&n}) == nil && n > 0
}

// ValueSQL quotes a column, and converts MySQL's BIT(1) from a byte to a number.
func (t *Table) ValueSQL(column string) string {
	if c := t.Column(column); c.Is("truth") && t.DB.Dialect == outrider.MySQL {
		return t.DB.Quote(column) + " + 0"
	}
	return t.DB.Quote(column)
}

// HasNull reports whether a column is NULL in some rows.
func (t *Table) HasNull(column string) bool {
	return len(t.RowsWith(column, "NULL")) > 0
}

// Readable reports whether the user can read a column, and the sample therefore has its values.
func (t *Table) Readable(column string) bool { return !slices.Contains(t.denied, column) }
