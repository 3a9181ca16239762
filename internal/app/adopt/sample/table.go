// Package sample reads the definition of a table and a bounded sample of its rows. It writes
// nothing, and cancels queries that take too long, because the table is in production use.
package sample

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// Table is the definition of a table and a sample of its rows.
type Table struct {
	DB       *DB
	Name     string // as the user wrote it
	BareName string // without the schema
	Quoted   string
	Schema   string // a SQL expression, for MySQL's catalog
	Kind     string // table, partitioned or view
	Columns  []rowstore.Column
	Indexes  []Index
	Rows     Rows // empty until ReadRows is called

	definitions map[string]sqldb.Column
	counts      map[string][]int64 // results of Count, by query
	denied      []string           // columns that the user cannot read
	id          string             // the column by which the sample is selected
}

// Open reads the definition of a table. All later queries also use ctx.
func Open(ctx context.Context, pool *sql.DB, dialect outrider.Dialect, name string) (*Table, error) {
	columns, err := rowstore.Columns(ctx, pool, dialect, name)
	if err != nil {
		return nil, err
	}
	if len(columns) == 0 {
		return nil, outrider.WithHint(fmt.Errorf("table %s does not exist, or this user cannot read it", name), "use SCHEMA.TABLE with the exact letter case, quote a name that contains a dot, and check the SELECT privilege")
	}
	db := NewDB(ctx, pool, dialect)
	db.table = db.QuoteTable(name)
	schema, bare := rowstore.CutName(name)
	t := &Table{DB: db, Name: name, BareName: bare, Quoted: db.table, Schema: "database()", Columns: columns, counts: map[string][]int64{}}
	if schema != "" {
		t.Schema = db.Literal(schema)
	}
	if err := errors.Join(t.readKind(), t.readDefinitions(ctx)); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", name, err)
	}
	return t, nil
}

// Partial reports whether the table may have more rows than the sample.
func (t *Table) Partial() bool { return len(t.Rows) >= MaxRows }
