package pollquery

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// Table is the table that a query must read.
type Table struct {
	// Schema and Name are not quoted. If Schema is empty, a query can name any schema.
	Schema, Name string
	Dialect      outrider.Dialect
	Columns      []rowstore.Column
}

// ReadTable describes an existing table. The name is written as in rowstore.Table.
func ReadTable(ctx context.Context, db *sql.DB, dialect outrider.Dialect, name string) (t Table, err error) {
	t.Dialect = dialect
	t.Schema, t.Name = rowstore.CutName(name)
	t.Columns, err = rowstore.Columns(ctx, db, dialect, name)
	switch {
	case err == nil && len(t.Columns) == 0:
		err = errors.New("it does not exist, or this user cannot read it")
	case err != nil || t.Schema != "":
	case dialect == outrider.Postgres:
		err = db.QueryRowContext(ctx, `select nspname from pg_class c join pg_namespace n on n.oid = relnamespace where c.oid = to_regclass($1)`, t.quote(t.Name)).Scan(&t.Schema)
	case dialect == outrider.MySQL:
		err = db.QueryRowContext(ctx, `select database()`).Scan(&t.Schema)
	}
	if err != nil {
		return t, fmt.Errorf("inspect table %s: %w", name, err)
	}
	return t, nil
}

func (t Table) quote(name string) string { return sqldb.For(t.Dialect).Quote(name) }

// isNamed reports whether a name, which can be qualified, refers to the table.
func (t Table) isNamed(parts []string) bool {
	last := len(parts) - 1
	return last >= 0 && strings.EqualFold(parts[last], t.Name) && (last == 0 || t.Schema == "" || strings.EqualFold(parts[last-1], t.Schema))
}

// column returns the column that the tokens name, or nil.
func (t Table) column(ts tokens) *rowstore.Column {
	if ts = uncast(ts); len(ts) != 1 || !ts[0].isName() {
		return nil
	}
	i := slices.IndexFunc(t.Columns, func(c rowstore.Column) bool { return c.Name == ts[0].value })
	if i < 0 {
		i = slices.IndexFunc(t.Columns, func(c rowstore.Column) bool { return strings.EqualFold(c.Name, ts[0].value) })
	}
	if i < 0 {
		return nil
	}
	return &t.Columns[i]
}
