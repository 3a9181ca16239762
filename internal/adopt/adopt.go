// Package adopt looks at a table of events that a team has already, and works out how the
// relay can serve it: which column is what, and what will go wrong. It changes nothing.
package adopt

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// Report is what was found out about a table.
type Report struct {
	Table   rowstore.Table
	Target  Target
	Lines   []Line   // of the mapping, in order, with what speaks for each
	Preset  string   // the library whose table it is; "": none that is known
	Tasks   bool     // its rows ask for work, and have nothing to send: they are not for a relay
	Notes   []string // what is kept beside the table, and what keeps two from sending an event
	Rows    int64    // of a large table, how many of its rows were looked at; 0: all
	Finding []Finding

	zoneAssumed bool // no row confirms Table.Zone
}

// Line is one of the mapping.
type Line struct {
	Key, Value, Why string

	list bool // Value is a YAML sequence
}

// Finding is a danger sign, with what it was seen by.
type Finding struct {
	// Name identifies its kind, as no-index.
	Name string `json:"name"`
	// What is wrong, and why that matters.
	What string `json:"what"`
	// Evidence is what was seen.
	Evidence string `json:"evidence"`
	// Fix is what to do; a statement, where there is one.
	Fix string `json:"fix,omitempty"`
}

// look is what is known of a table while it is looked at.
type look struct {
	ctx      context.Context
	db       *sql.DB
	dialect  outrider.Dialect
	name     string
	schema   string // an expression, for MySQL
	bare     string // the name without its schema
	table    string // quoted
	kind     string // table, partitioned or view
	columns  []rowstore.Column
	indexes  []index
	slow     int  // queries that were ended
	removed  bool // something removes rows
	given    bool // the mapping was, and not worked out
	used     map[string]bool
	keepers  []keeper
	sampled  rowSet
	counters []string // columns that count attempts, mapped or not
	// ambiguous is set if the user must choose the column that marks delivery.
	ambiguous bool
	// failedGuessed says that no row shows a word for failures: another column may tell of them.
	failedGuessed bool
	Report
}

// Look reads a table's definition and a bounded sample of its rows. An error says that it
// is not there, or that nothing in it could be events.
func Look(ctx context.Context, db *sql.DB, dialect outrider.Dialect, table string) (*Report, error) {
	return inspect(ctx, db, dialect, table, false)
}

// LookTasks is Look for a table whose rows are known to be tasks.
func LookTasks(ctx context.Context, db *sql.DB, dialect outrider.Dialect, table string) (*Report, error) {
	return inspect(ctx, db, dialect, table, true)
}

func inspect(ctx context.Context, db *sql.DB, dialect outrider.Dialect, table string, tasks bool) (*Report, error) {
	l, err := newLook(ctx, db, dialect, table)
	if err != nil {
		return nil, err
	}
	l.Tasks = tasks
	if err := l.infer(); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", table, err)
	}
	if !l.HasMessages() && l.Table.Status == nil {
		return nil, outrider.WithHint(fmt.Errorf("cannot adopt table %s: no payload, event type or status column was recognized", table), "check the table name, or write the mapping manually; see docs/guides/adopting.md")
	}
	if tasks && l.Table.Status == nil && !l.ambiguous {
		return nil, outrider.WithHint(fmt.Errorf("cannot adopt table %s for a worker: no status column was recognized", table), "omit --tasks to send the rows to an http destination")
	}
	return l.report()
}

// Judge looks for danger signs of a mapping that there is, with its defaults filled in.
func Judge(ctx context.Context, db *sql.DB, dialect outrider.Dialect, t rowstore.Table) (*Report, error) {
	l, err := newLook(ctx, db, dialect, t.Name)
	if err != nil {
		return nil, err
	}
	if err := rowstore.Check(ctx, db, dialect, t); err != nil {
		return nil, err
	}
	l.Table, l.Tasks, l.given = t, t.Workers, true
	for _, name := range named(&t) {
		l.used[name] = true
	}
	if err := l.readSample(); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", t.Name, err)
	}
	l.findKeepers()
	return l.report()
}

// Same reports whether two names mean one table: one may be without the schema.
func Same(ctx context.Context, db *sql.DB, dialect outrider.Dialect, one, other string) bool {
	if one == other || dialect == outrider.SQLite {
		_, a := rowstore.CutName(one)
		_, b := rowstore.CutName(other)
		return strings.EqualFold(a, b)
	}
	l := &look{ctx: ctx, db: db, dialect: dialect}
	if dialect == outrider.Postgres {
		return l.number(`select (to_regclass(`+l.text(l.quoteTable(one))+`) = to_regclass(`+l.text(l.quoteTable(other))+`))::int`) == 1
	}
	schemas, _ := l.list(`select database()`) // without an answer they are two
	whole := func(name string) string {
		schema, table := rowstore.CutName(name)
		return cmp.Or(schema, strings.Join(schemas, "")) + "." + table
	}
	return len(schemas) == 1 && whole(one) == whole(other)
}

func newLook(ctx context.Context, db *sql.DB, dialect outrider.Dialect, table string) (*look, error) {
	columns, err := rowstore.Columns(ctx, db, dialect, table)
	if err != nil {
		return nil, err
	}
	if len(columns) == 0 {
		return nil, outrider.WithHint(fmt.Errorf("table %s does not exist, or this user cannot read it", table), "use SCHEMA.TABLE with the exact letter case, quote a name that contains a dot, and check the SELECT privilege")
	}
	l := &look{ctx: ctx, db: db, dialect: dialect, name: table, schema: "database()", columns: columns, used: map[string]bool{}}
	l.table = l.quoteTable(table)
	schema, bare := rowstore.CutName(table)
	if l.bare = bare; schema != "" {
		l.schema = l.text(schema)
	}
	l.Table.Name = table
	for _, c := range columns {
		if isNumber(c) && attemptsRole.names(c.Name) {
			l.counters = append(l.counters, c.Name)
		}
	}
	if err := errors.Join(l.readKind(), l.readIndexes()); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", table, err)
	}
	return l, nil
}

func (l *look) report() (*Report, error) {
	if err := l.findings(); err != nil {
		return nil, fmt.Errorf("inspect table %s: %w", l.name, err)
	}
	l.Notes = slices.Concat(l.Notes, l.notes(), l.discardNote(), l.leftOut())
	return &l.Report, nil
}

// note puts a line into the mapping.
func (l *look) note(key, value, why string) {
	if value != "" {
		l.Lines = append(l.Lines, Line{Key: key, Value: value, Why: why})
	}
}

// find is the first column that bears one of some names and is of a kind that serves. An ending
// _utc says what zone it is in, not what it is.
func (l *look) find(serves func(rowstore.Column) bool, names ...string) *rowstore.Column {
	for _, name := range names {
		if c := l.first(func(c rowstore.Column) bool {
			return strings.TrimSuffix(plain(c.Name), "utc") == name && (serves == nil || serves(c))
		}); c != nil {
			return c
		}
	}
	return nil
}

// first is the first column that serves, of those that are nothing else.
func (l *look) first(serves func(rowstore.Column) bool) *rowstore.Column {
	for i := range l.columns {
		c := &l.columns[i]
		if !l.used[c.Name] && !strings.HasSuffix(c.Type, "[]") && serves(*c) {
			l.used[c.Name] = true
			return c
		}
	}
	return nil
}

// plain is a name without what styles differ in: EventType, event_type and eventtype are one.
func plain(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

func isNumber(c rowstore.Column) bool { return c.Is("number") }
func isText(c rowstore.Column) bool   { return c.Is("text") }

// isTime reports whether a column can hold one. SQLite has no type for them.
func (l *look) isTime(c rowstore.Column) bool {
	return c.Is("time") || c.Is("number") || l.dialect == outrider.SQLite && c.Is("text")
}

func isID(c rowstore.Column) bool {
	return c.Is("text") || c.Is("uuid") || c.Is("bytes")
}
