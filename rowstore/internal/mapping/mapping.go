// Package mapping compiles a table mapping into SQL fragments, and decodes the rows that they
// select. It checks the mapping against the table's columns, and it writes nothing.
package mapping

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/catalog"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
)

// MaxBatch is the number of rows that one statement names. With many more, a server stops looking
// them up one by one.
const MaxBatch = 5000

// Table is a Spec with the columns that the database reports for it.
type Table struct {
	*Spec
	sqldb.Dialect

	// Quoted is the table's name in a statement.
	Quoted string
	// Source is the table's name in the delivery state tables.
	Source string
	// Builtin is true if one of Outrider's migrations created the table.
	Builtin bool

	Columns      map[string]*sqldb.Column
	IDColumn     *sqldb.Column
	OrderColumns []*sqldb.Column // order the events of a key; the ID breaks ties

	// ByStatus and ByID are Quoted with the index hint for finding pending rows, and rows by ID.
	ByStatus, ByID string

	// Indexes are those that the table had when it was opened.
	Indexes []sqldb.Index
	// DueKey has the columns by which an index separates due tasks from scheduled ones, or is nil.
	// ByDue is Quoted with the hint for that index, or else ByStatus.
	DueKey []string
	ByDue  string

	sql    expressions
	guards *usersql.Guards

	charsets map[string]charset // by name; see readCharsets
}

// Qualified returns a quoted column with the table's name.
func (t *Table) Qualified(name string) string { return t.Quoted + `.` + t.Quote(name) }

// Text returns the expression for a setting as text. The setting is a column, =CONSTANT, a SQL
// expression or empty. A SQL expression is NULL for a row on which it fails.
func (t *Table) Text(setting string) string {
	if x := t.sql.values[setting]; x != nil {
		return x.Guarded()
	}
	if constant, ok := strings.CutPrefix(setting, "="); ok {
		return t.Literal(constant)
	}
	if setting == "" {
		return `null`
	}
	if t.Kind() == outrider.Postgres && t.Columns[setting].Class != sqldb.Binary {
		return t.Quote(setting) + `::text`
	}
	if t.Kind() == outrider.SQLite { // in double quotes, the name of a renamed column would be a string, and be sent
		return sqldb.For(outrider.MySQL).Quote(setting)
	}
	return t.Quote(setting)
}

// Number returns the expression for an integer column. It is 0 if the column is NULL or not mapped.
func (t *Table) Number(name string) string {
	if name == "" {
		return `0`
	}
	return `coalesce(` + t.Quote(name) + `, 0)`
}

// Placeholder returns a placeholder that accepts any 64-bit number, even for a narrower column.
func (t *Table) Placeholder(c *sqldb.Column) string {
	if c.Class == sqldb.Integer && t.Kind() == outrider.Postgres {
		return `?::bigint`
	}
	return `?`
}

// HasFixedCreationTime reports whether created_at is mapped, and updates leave it unchanged.
func (t *Table) HasFixedCreationTime() bool {
	return t.CreatedAt != "" && !t.Columns[t.CreatedAt].AutoUpdated
}

// OldestFirst reports whether a relay sends rows in the order of created_at instead of their sort
// keys. That needs no key and no configured order. The sort keys are stored, so they stay as they are.
func (t *Table) OldestFirst() bool {
	keyless := t.Unordered || t.Key == "" && t.AggregateID == t.ID
	return keyless && len(t.Order) == 0 && t.HasFixedCreationTime() && t.CreatedAt != t.ID && !t.Builtin && !t.HasWorkers()
}

// Mapping is a compiled mapping. It does not change after Compile.
type Mapping struct {
	*Table
	Times       *Times
	Keys        *Keys
	Where       *Conditions
	Content     Content
	Records     *Records
	Fingerprint *Fingerprint
	OnDelivery  []Assignment
	OnFailure   []Assignment
	// OnUpdate has the MySQL ON UPDATE columns that hold local time. Every update must set them,
	// because the server would use the zone of Outrider's session, which is UTC.
	OnUpdate []Assignment
	// ConfiguredName identifies the table in the ops tables. Name can have a schema that it lacks.
	ConfiguredName string
}

// ReadColumns returns the columns of a table in order, or none if the table does not exist.
func ReadColumns(ctx context.Context, db *sqldb.DB, table string) ([]sqldb.Column, error) {
	columns, err := db.Columns(ctx, table)
	if err != nil {
		return nil, fmt.Errorf("rowstore: inspect table %s: %w", table, err)
	}
	return columns, nil
}

// Compile checks a Spec against its table and builds the SQL. An error names the setting at fault.
func Compile(ctx context.Context, db *sqldb.DB, spec Spec) (*Mapping, error) {
	t, err := readTable(ctx, db, spec.WithDefaults())
	if err != nil {
		return nil, err
	}
	m := &Mapping{Table: t, Content: Content{t}}
	if m.Times, err = newTimes(ctx, db, t); err != nil {
		return nil, err
	}
	if err := readIndexes(ctx, db, t); err != nil {
		return nil, err
	}
	if m.OnUpdate, err = readOnUpdate(ctx, db, t, m.Times); err != nil {
		return nil, err
	}
	m.Keys = &Keys{table: t, times: m.Times}
	m.OnDelivery, m.OnFailure = newAssignments(t, m.Times, onDeliveryKey), newAssignments(t, m.Times, onFailureKey)
	m.Where = newConditions(t, m.Times, m.Keys, newSelection(t, m.Times))
	t.guards = newGuards(ctx, db, m)
	m.Records = newRecords(t, m.Times, m.Keys)
	m.Fingerprint = newFingerprint(t, m.Records)
	m.Records.fingerprint = m.Fingerprint
	return m, refuseReusedIDs(ctx, db, t)
}

// newTable reads the columns of a table, and does not check the Spec.
func newTable(ctx context.Context, db *sqldb.DB, spec *Spec) (*Table, error) {
	list, err := ReadColumns(ctx, db, spec.Name)
	if err != nil {
		return nil, db.Explain(err)
	}
	if len(list) == 0 {
		return nil, outrider.WithHint(fmt.Errorf("rowstore: table %s does not exist or is not readable", spec.Name),
			"check the table name, the schema, the database in the DSN and the user's privileges; quote a name that contains a dot: "+db.Quote("cap.published"))
	}
	quoted := db.QuoteTable(spec.Name)
	t := &Table{Spec: spec, Dialect: db.Dialect, Quoted: quoted, ByStatus: quoted, ByID: quoted, ByDue: quoted,
		Builtin: spec.NativeTasks || db.Prefix == mysqlPrefix, Columns: map[string]*sqldb.Column{}}
	for i := range list {
		t.Columns[list[i].Name] = &list[i]
	}
	return t, nil
}

func readTable(ctx context.Context, db *sqldb.DB, spec *Spec) (*Table, error) {
	t, err := newTable(ctx, db, spec)
	if err != nil {
		return nil, err
	}
	if t.sql, err = parseExpressions(t); err == nil {
		err = checker{t}.all()
	}
	if err == nil {
		err = usersql.Check(ctx, db, t.Quoted, t.sql.all)
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: table %s: %w", t.Name, err)
	}
	t.IDColumn = t.Columns[t.ID]
	for _, name := range t.Order {
		if name != t.ID {
			t.OrderColumns = append(t.OrderColumns, t.Columns[name])
		}
	}
	if err := findJSONAliases(ctx, db, t); err != nil {
		return nil, err
	}
	if err := readCharsets(ctx, db, t); err != nil {
		return nil, err
	}
	t.Source, err = catalog.SourceName(ctx, db, t.Name)
	return t, err
}
