package mapping

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
)

// errUnevaluated keeps a row from being sent without the values of its expressions.
var errUnevaluated = errors.New("the SQL expressions of the mapping were not evaluated for this row")

// noContent is the payload limit of a row that was read with Records.Bare.
const noContent = -1

// unevaluated is what Records.Evaluate has yet to do for a row.
type unevaluated struct {
	values       bool
	payloadLimit int
	condition    bool // Spec.Where was not evaluated, because it failed on the row before
}

// Evaluate completes the rows of one query that selected Full or Bare. It runs no statement if the
// mapping has no expressions. A row on which an expression fails is Unreadable, and lacks only that value.
//
// Expressions are evaluated for given rows in a query of their own. A failure can therefore be
// traced to its row, and no other statement has to expect one.
func (r *Records) Evaluate(q sqldb.Querier, rows ...*Row) error {
	var values, conditions []*Row
	for _, row := range rows {
		if row.unevaluated.values {
			values = append(values, row)
		}
		if row.unevaluated.condition {
			conditions = append(conditions, row)
		}
	}
	for chunk := range slices.Chunk(values, MaxBatch) {
		e := evaluation{Records: r, q: q, payloadLimit: chunk[0].unevaluated.payloadLimit}
		if err := e.run(chunk); err != nil {
			return fmt.Errorf("evaluate the SQL expressions: %w", err)
		}
	}
	return r.recheckCondition(q, conditions)
}

// Incomplete reports whether Records.Evaluate has anything to do for the row.
func (r *Row) Incomplete() bool { return r.unevaluated.values || r.unevaluated.condition }

// evaluation reads some rows again, with the values of their expressions. It replaces the whole
// message and its fingerprint, so that they describe one version of the row.
type evaluation struct {
	*Records
	q            sqldb.Querier
	payloadLimit int
}

func (e evaluation) expressions() []*usersql.Expression {
	t := e.table
	if e.payloadLimit == noContent {
		return t.sql.valuesOf(t.fields())
	}
	return t.sql.valuesOf(slices.Concat(t.fields(), t.contents()))
}

func (e evaluation) run(rows []*Row) error {
	if len(e.expressions()) == 0 {
		for _, row := range rows {
			row.complete(row)
		}
		return nil
	}
	err := e.read(e.q.Try, rows, nil)
	if !sqldb.IsDataError(err) {
		return err
	}
	failed, causes := map[SortKey][]*usersql.Expression{}, map[SortKey]error{}
	for _, x := range e.expressions() {
		failures, err := e.table.guards.Failures(e.q, x, e.keys.IDs(keysOf(rows)))
		if err != nil {
			return err
		}
		for i, cause := range failures {
			if key := rows[i].Key; cause != nil {
				failed[key], causes[key] = append(failed[key], x), cmp.Or(causes[key], cause)
			}
		}
	}
	for len(rows) > 0 { // one query for the rows on which the same expressions fail
		omitted := failed[rows[0].Key]
		inGroup := func(r *Row) bool { return slices.Equal(failed[r.Key], omitted) }
		group := slices.DeleteFunc(slices.Clone(rows), func(r *Row) bool { return !inGroup(r) })
		if err := e.read(e.q.Rows, group, omitted); err != nil {
			return err
		}
		for _, row := range group {
			if len(omitted) > 0 {
				row.Unreadable = causes[row.Key]
			}
		}
		rows = slices.DeleteFunc(slices.Clone(rows), inGroup)
	}
	return nil
}

// read completes rows, with NULL in place of some expressions. If it fails, the rows are unchanged.
func (e evaluation) read(query func(func(*sql.Rows) error, string, ...any) error, rows []*Row, omitted []*usersql.Expression) error {
	t, reader := e.table, e.Reader(rows[0].Number)
	reader.evaluated = true
	ids := e.keys.IDs(keysOf(rows))
	in, args := e.keys.InIDs(ids)
	list := e.build(func(x *usersql.Expression) bool { return !slices.Contains(omitted, x) })
	columns, join := list.bare, ``
	if e.payloadLimit != noContent {
		columns, join, args = list.full+`, `+e.fingerprint.Stored, list.join, append([]any{e.payloadLimit}, args...)
		reader.Also(e.fingerprint.Dest(&reader.Fingerprint))
	}
	found := make(map[string]*Row, len(rows))
	err := query(func(result *sql.Rows) error {
		row := &Row{}
		err := reader.Scan(result, row)
		if e.payloadLimit != noContent && !reader.size.Valid && row.Unreadable == nil {
			row.Unreadable = e.NullPayloadError()
		}
		found[row.Record.Row] = row
		return err
	}, `select `+columns+` from `+t.ByID+join+` where `+in, args...)
	if err != nil {
		return err
	}
	for _, row := range rows {
		current := found[row.Record.Row]
		if row.Stale = current == nil; current != nil {
			row.complete(current)
		}
	}
	for _, x := range e.expressions() {
		if !slices.Contains(omitted, x) {
			t.guards.Forget(x, ids)
		}
	}
	return nil
}

// NullPayloadError returns the error for a payload that is NULL, or nil if the mapping allows one.
// An expression returns NULL for a misspelled JSON member, and every message would then be empty.
func (r *Records) NullPayloadError() error {
	if !IsExpression(r.table.Payload) || r.table.NoPayload {
		return nil
	}
	return errors.New("payload: " + errtext.ExpressionNull + "; correct the row or the expression, or set no_payload: true to send such messages without a body")
}

// complete copies the message of a row that was read with its expressions. The row keeps its
// version and its times, by which it was selected.
func (r *Row) complete(from *Row) {
	before := r.Record
	r.Record, r.Size, r.Large, r.StoredID, r.Unresolved = from.Record, from.Size, from.Large, from.StoredID, from.Unresolved
	r.Record.CreatedAt, r.Record.AvailableAt, r.Record.Attempts = before.CreatedAt, before.AvailableAt, before.Attempts
	if r.unevaluated.payloadLimit != noContent {
		r.Fingerprint = from.Fingerprint
	}
	if r.Unreadable = from.Unreadable; errors.Is(r.Unreadable, errUnevaluated) && !r.unevaluated.condition {
		r.Unreadable = nil
	}
	r.unevaluated.values = false
}

func keysOf(rows []*Row) []SortKey {
	keys := make([]SortKey, len(rows))
	for i, r := range rows {
		keys[i] = r.Key
	}
	return keys
}

// recheckCondition evaluates Spec.Where on rows for which a query has omitted it.
func (r *Records) recheckCondition(q sqldb.Querier, rows []*Row) error {
	if len(rows) == 0 {
		return nil
	}
	where, guards := r.table.sql.condition, r.table.guards
	failures, err := guards.Failures(q, where, r.keys.IDs(keysOf(rows)))
	if err != nil {
		return err
	}
	var corrected []*Row
	for i, row := range rows {
		if row.unevaluated.condition = false; failures[i] != nil {
			row.Unreadable = failures[i]
		} else {
			corrected = append(corrected, row)
		}
	}
	matching, err := r.keys.Filter(q, keysOf(corrected), where.SQL, ``)
	if err != nil {
		return err
	}
	guards.Forget(where, r.keys.IDs(keysOf(corrected)))
	for _, row := range corrected {
		if row.Stale = row.Stale || !slices.Contains(matching, row.Key); errors.Is(row.Unreadable, errUnevaluated) {
			row.Unreadable = nil
		}
	}
	return nil
}

// TextEquals returns the condition that an expression has a value, which is its one argument.
func (t *Table) TextEquals(setting, text string) (string, []any) {
	value, arg, ok := t.textOperands(setting, text)
	if !ok {
		return `1 = 0`, nil
	}
	return value + ` = ?`, []any{arg}
}

// textOperands returns the two sides of TextEquals. ok is false if they cannot be equal.
func (t *Table) textOperands(setting, text string) (value string, arg any, ok bool) {
	value = t.Text(setting)
	switch x := t.sql.values[setting]; {
	case x.Binary:
		arg, ok = t.ParseValue(&sqldb.Column{Class: sqldb.Binary}, text)
		return value, arg, ok
	case t.Kind() == outrider.MySQL:
		value = `cast(` + value + ` as char)`
	case t.Kind() == outrider.SQLite:
		value = `cast(` + value + ` as text)`
	}
	return value, text, true
}
