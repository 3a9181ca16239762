package mapping

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// expressionPrefix marks a setting as a SQL expression. No column name contains a NUL character.
const expressionPrefix = "\x00sql:"

// SQL returns the setting for a SQL expression.
func SQL(expression string) string { return expressionPrefix + expression }

// Expression returns the SQL expression of a setting, if it has one.
func Expression(setting string) (expression string, ok bool) {
	if expression, ok = strings.CutPrefix(setting, expressionPrefix); !ok {
		return "", false
	}
	return expression, true
}

// IsExpression reports whether a setting is a SQL expression.
func IsExpression(setting string) bool { return strings.HasPrefix(setting, expressionPrefix) }

// SQLError is a mistake in the SQL of a setting.
type SQLError struct {
	Key string
	Err error
}

func (e *SQLError) Error() string { return e.Key + ": " + e.Err.Error() }
func (e *SQLError) Unwrap() error { return e.Err }

// fields returns the settings for the parts of a message that Records.Bare provides.
func (s *Spec) fields() []Setting {
	return []Setting{{"event_id", s.EventID}, {"aggregate_type", s.AggregateType}, {"aggregate_id", s.AggregateID},
		{"type", s.Type}, {"key", s.Key}, {"content_type", s.ContentType}}
}

// contents returns the settings for the other parts of a message.
func (s *Spec) contents() []Setting {
	settings := []Setting{{"payload", s.Payload}, {"headers", s.Headers}, {"topic", s.Topic}}
	for i, h := range s.HeaderColumns {
		_, source := splitHeader(h)
		settings = append(settings, Setting{fmt.Sprintf("header_columns[%d]", i), source})
	}
	return settings
}

// SQLSettings returns the settings that are SQL. Where is included in the form of an expression.
func (s *Spec) SQLSettings() []Setting {
	settings := slices.Concat(s.fields(), s.contents())
	if s.Where != "" {
		settings = append(settings, Setting{whereKey, SQL(s.Where)})
	}
	for _, name := range slices.Sorted(maps.Keys(s.OnDelivery)) {
		settings = append(settings, Setting{"on_delivery." + name, s.OnDelivery[name]})
	}
	return slices.DeleteFunc(settings, func(x Setting) bool { return !IsExpression(x.Column) })
}

const whereKey = "where"

// expression is the compiled SQL of a setting.
type expression struct {
	key     string
	sql     string   // for a part of a message, it returns text or bytes
	columns []string // those of the table that it reads
	binary  bool     // it has the PostgreSQL type bytea
}

// probe returns SQL that evaluates the expression and returns a number.
func (e *expression) probe() string {
	if e.key == whereKey {
		return `case when ` + e.sql + ` then 1 else 0 end`
	}
	return `octet_length(` + e.sql + `)`
}

// expressions holds all SQL of a mapping.
type expressions struct {
	values     map[string]*expression // the parts of a message, by setting
	condition  *expression            // Spec.Where, or nil
	onDelivery []*expression
}

// parseExpressions checks what can be checked without the database.
func parseExpressions(t *Table) (x expressions, err error) {
	x.values = map[string]*expression{}
	for _, s := range t.SQLSettings() {
		text, _ := Expression(s.Column)
		f, err := sqldb.ParseFragment(t.Kind(), text)
		if err != nil {
			return x, &SQLError{s.Key, err}
		}
		switch e := (&expression{key: s.Key, sql: f.SQL, columns: t.columnsIn(f)}); {
		case s.Key == whereKey:
			x.condition = e
		case strings.HasPrefix(s.Key, "on_delivery."):
			x.onDelivery = append(x.onDelivery, e)
		case x.values[s.Column] == nil:
			x.values[s.Column] = e
		}
	}
	return x, nil
}

// valuesOf returns the distinct expressions among some settings.
func (x expressions) valuesOf(settings []Setting) (list []*expression) {
	for _, s := range settings {
		if e := x.values[s.Column]; e != nil && !slices.Contains(list, e) {
			list = append(list, e)
		}
	}
	return list
}

// columnsOf returns the columns that a setting reads.
func (x expressions) columnsOf(setting string) []string {
	if e := x.values[setting]; e != nil {
		return e.columns
	}
	return []string{setting}
}

// columnsIn returns the columns of the table that a fragment names, sorted. A reference to the
// whole row stands for the columns that the relay does not write.
func (t *Table) columnsIn(f sqldb.Fragment) []string {
	_, table := sqldb.SplitName(t.Name)
	names := func(column string) bool {
		return slices.ContainsFunc(f.Names, func(n sqldb.Name) bool {
			return n.Matches(t.Kind(), column) && (n.Qualifier == "" || strings.EqualFold(n.Qualifier, table))
		})
	}
	wholeRow := names(table) && t.Columns[table] == nil
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Columns)), func(column string) bool {
		return !names(column) && (!wholeRow || t.IsControlColumn(column))
	})
}

// checkSample is the number of rows on which the check evaluates the SQL that a relay only reads.
const checkSample = 10

// check lets the database compile each expression in a read-only transaction, and completes those
// for the parts of a message. An error that depends on a row is not a mistake of the mapping.
func (x expressions) check(ctx context.Context, db *sqldb.DB, t *Table) error {
	read := x.valuesOf(slices.Concat(t.fields(), t.contents()))
	if x.condition != nil {
		read = append(read, x.condition)
	}
	if len(read)+len(x.onDelivery) == 0 {
		return nil
	}
	return db.ReadOnly(ctx, func(tx *sqldb.Tx) error {
		for _, e := range slices.Concat(read, x.onDelivery) {
			err := e.compile(tx, t)
			if err == nil && slices.Contains(read, e) {
				if err = tx.Try(nil, `select `+e.probe()+` from `+t.Quoted+` limit ?`, checkSample); sqldb.IsDataError(err) {
					err = nil
				}
			}
			if sqldb.IsStatementError(err) || errors.Is(err, errLargeObjectExpression) {
				return &SQLError{e.key, err}
			} else if err != nil {
				return fmt.Errorf("check the SQL of %s: %w", e.key, db.Explain(err))
			}
		}
		return nil
	})
}

var errLargeObjectExpression = errors.New("the expression has type oid; use lo_get to send the large object, or cast it to text to send the number")

// compile runs the expression on no row. It is in WHERE, which does not allow aggregates, window
// functions or functions that return several rows.
func (e *expression) compile(tx *sqldb.Tx, t *Table) error {
	where := e.sql
	if e.key != whereKey {
		where += ` is null`
	}
	err := tx.Rows(nil, `select 1 from `+t.Quoted+` where `+where+` limit 0`)
	if err != nil || e.key == whereKey || slices.Contains(t.sql.onDelivery, e) || t.Kind() != outrider.Postgres {
		return err
	}
	// With a second branch, CASE resolves a domain to its base type.
	var name sql.NullString
	if err := tx.Row([]any{&name}, `select pg_typeof((select case when true then `+e.sql+` else null end from `+t.Quoted+` limit 0))::text`); err != nil {
		return err
	}
	if name.String == "oid" && (e.key == "payload" || e.key == "headers") {
		return errLargeObjectExpression
	}
	if e.binary = name.String == "bytea"; !e.binary {
		e.sql += `::text`
	}
	return nil
}

// CheckSQL checks only the SQL of a mapping against its table.
func CheckSQL(ctx context.Context, db *sqldb.DB, spec Spec) error {
	t, err := newTable(ctx, db, spec.WithDefaults())
	if err != nil {
		return err
	}
	if t.sql, err = parseExpressions(t); err != nil {
		return err
	}
	return t.sql.check(ctx, db, t)
}

// selectsBy reports whether SQL that identifies or selects events reads a column.
func (t *Table) selectsBy(column string) bool {
	list := t.sql.valuesOf(t.fields())
	if t.sql.condition != nil {
		list = append(list, t.sql.condition)
	}
	return slices.ContainsFunc(list, func(e *expression) bool { return slices.Contains(e.columns, column) })
}

// MapsColumn reports whether a column itself is part of a record. It is false for a column from
// which a SQL expression takes only a part.
func (t *Table) MapsColumn(name string) bool {
	plain := *t
	plain.sql = expressions{}
	return slices.Contains(plain.RecordColumns(), name)
}
