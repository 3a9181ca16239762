package mapping

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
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
	for _, w := range s.furtherWrites() {
		settings = append(settings, Setting{w.key(), w.value})
	}
	return slices.DeleteFunc(settings, func(x Setting) bool { return !IsExpression(x.Column) })
}

const whereKey = "where"

// expressions holds all SQL of a mapping.
type expressions struct {
	all         []*usersql.Expression
	values      map[string]*usersql.Expression   // the parts of a message, by setting
	condition   *usersql.Expression              // Spec.Where, or nil
	assignments map[string]*usersql.Expression   // of further columns, by key
	columns     map[*usersql.Expression][]string // those of the table that each reads
}

// parseExpressions checks what can be checked without the database.
func parseExpressions(t *Table) (x expressions, err error) {
	x.values, x.columns = map[string]*usersql.Expression{}, map[*usersql.Expression][]string{}
	x.assignments = map[string]*usersql.Expression{}
	for _, s := range t.SQLSettings() {
		text, _ := Expression(s.Column)
		use := useOf(s.Key)
		e, err := usersql.Parse(t.Kind(), s.Key, text, use)
		switch {
		case err != nil:
			return x, err
		case use == usersql.Condition:
			x.condition = e
		case use == usersql.Assignment:
			x.assignments[s.Key] = e
		case x.values[s.Column] == nil:
			x.values[s.Column] = e
		}
		x.all, x.columns[e] = append(x.all, e), t.columnsIn(e)
	}
	return x, nil
}

func useOf(key string) usersql.Use {
	switch {
	case key == whereKey:
		return usersql.Condition
	case strings.HasPrefix(key, onDeliveryKey+"."), strings.HasPrefix(key, onFailureKey+"."):
		return usersql.Assignment
	case key == "payload", key == "headers":
		return usersql.Content
	}
	return usersql.Field
}

// valuesOf returns the distinct expressions among some settings.
func (x expressions) valuesOf(settings []Setting) (list []*usersql.Expression) {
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
		return x.columns[e]
	}
	return []string{setting}
}

// columnsIn returns the columns of the table that an expression names, sorted. A reference to the
// whole row stands for the columns that the relay does not write.
func (t *Table) columnsIn(e *usersql.Expression) []string {
	_, table := sqldb.SplitName(t.Name)
	wholeRow := e.Names(t.Kind(), table, table) && t.Columns[table] == nil
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Columns)), func(column string) bool {
		return !e.Names(t.Kind(), table, column) && (!wholeRow || t.IsControlColumn(column))
	})
}

// newGuards describes the table to package usersql.
func newGuards(ctx context.Context, db *sqldb.DB, m *Mapping) *usersql.Guards {
	id := m.Qualified(m.ID)
	return usersql.NewGuards(ctx, db, &usersql.Table{
		Dialect: m.Dialect, Quoted: m.Quoted, ID: m.Quote(m.ID),
		Among: func(ids []any) (string, []any) {
			in, args := m.Keys.InIDs(ids)
			return m.ByID + ` where ` + in, args
		},
		Page: func(q sqldb.Querier, where string, after any) ([]any, error) {
			args := []any{MaxBatch}
			if after != nil {
				where, args = where+` and `+id+` > `+m.Placeholder(m.IDColumn), []any{after, MaxBatch}
			}
			keys, err := m.Keys.Select(q, m.Quoted+` where `+where+` order by `+id+` limit ?`, args...)
			return m.Keys.IDs(keys), err
		},
	}, m.sql.all, m.Where.Unfinished)
}

// FindSilentFailures is usersql.Guards.FindSilent for Spec.Where and another setting, which may be empty.
func (t *Table) FindSilentFailures(ctx context.Context, pause time.Duration, setting string) error {
	return t.guards.FindSilent(ctx, pause, t.sql.values[setting])
}

// Value returns a column or an expression for use in a condition. Unlike Text, it does not convert a column.
func (t *Table) Value(setting string) string {
	if IsExpression(setting) {
		return t.Text(setting)
	}
	return t.Qualified(setting)
}

// OrFailed extends a condition on the Value of a setting to the rows on which its expression fails.
func (t *Table) OrFailed(setting, condition string) string {
	if e := t.sql.values[setting]; e != nil {
		return `(` + condition + ` or ` + e.Omitted() + `)`
	}
	return condition
}

// Identifies reports whether a column identifies, orders or selects events, by itself or through SQL.
func (t *Table) Identifies(column string) bool {
	return t.identifies(column) || slices.ContainsFunc(append(t.sql.valuesOf(t.fields()), t.sql.condition), func(e *usersql.Expression) bool {
		return slices.Contains(t.sql.columns[e], column)
	})
}

// MapsColumn reports whether a column itself is part of a record. It is false for a column from
// which a SQL expression takes only a part.
func (t *Table) MapsColumn(name string) bool {
	plain := *t
	plain.sql = expressions{}
	return slices.Contains(plain.RecordColumns(), name)
}
