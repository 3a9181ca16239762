// Package usersql handles the SQL that a user writes in a mapping. It lets the database check that
// SQL, finds the rows on which it fails, and keeps those rows from failing whole statements.
package usersql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Error is a mistake in the SQL of a setting.
type Error struct {
	Key string
	Err error
}

func (e *Error) Error() string { return e.Key + ": " + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Use is the purpose of an expression.
type Use int

// The purposes of expressions.
const (
	Field      Use = iota // a short part of a message
	Content               // the payload or the headers, which a large object could hold
	Condition             // selects rows
	Assignment            // the new value of a column
)

// Expression is the SQL of one setting.
type Expression struct {
	// Key is the configuration key.
	Key string
	// SQL fails a statement if it fails on a row. After Check, a Field or Content is text or bytes.
	SQL string
	// Binary means that the expression has the PostgreSQL type bytea. Check sets it.
	Binary bool

	use   Use
	names []sqldb.Name
}

// Parse checks what can be checked without the database. It returns an *Error.
func Parse(kind outrider.Dialect, key, text string, use Use) (*Expression, error) {
	f, err := sqldb.ParseFragment(kind, text)
	if err == nil && slices.Contains(identityKeys, key) {
		err = refuseVolatile(kind, text)
	}
	if err != nil {
		return nil, &Error{key, err}
	}
	return &Expression{Key: key, SQL: f.SQL, use: use, names: f.Names}, nil
}

// Names reports whether the expression has an identifier, alone or qualified by a table's name.
func (e *Expression) Names(kind outrider.Dialect, table, identifier string) bool {
	return slices.ContainsFunc(e.names, func(n sqldb.Name) bool {
		return n.Matches(kind, identifier) && (n.Qualifier == "" || strings.EqualFold(n.Qualifier, table))
	})
}

// probe returns SQL that evaluates the expression and returns a number.
func (e *Expression) probe() string {
	if e.use == Condition {
		return `case when ` + e.SQL + ` then 1 else 0 end`
	}
	return `octet_length(` + e.SQL + `)`
}

// checkSample is the number of rows on which Check evaluates the SQL that a relay only reads.
const checkSample = 10

var errLargeObject = errors.New("the expression has type oid; use lo_get to send the large object, or cast it to text to send the number")

// Check lets the database compile expressions for a quoted table, in a read-only transaction. It
// returns a mistake as an *Error. An error that depends on a row is not a mistake.
func Check(ctx context.Context, db *sqldb.DB, table string, expressions []*Expression) error {
	if len(expressions) == 0 {
		return nil
	}
	return db.ReadOnly(ctx, func(t *sqldb.Tx) error {
		for _, e := range expressions {
			err := e.compile(t, table)
			if err == nil && e.use != Assignment {
				if err = t.Try(nil, `select `+e.probe()+` from `+table+` limit ?`, checkSample); sqldb.IsDataError(err) {
					err = nil
				}
			}
			if sqldb.IsStatementError(err) || errors.Is(err, errLargeObject) {
				return &Error{e.Key, err}
			} else if err != nil {
				return fmt.Errorf("check the SQL of %s: %w", e.Key, db.Explain(err))
			}
		}
		return nil
	})
}

// compile runs the expression on no row. It is in WHERE, which does not allow aggregates, window
// functions or functions that return several rows.
func (e *Expression) compile(t *sqldb.Tx, table string) error {
	where := e.SQL
	if e.use != Condition {
		where += ` is null`
	}
	err := t.Rows(nil, `select 1 from `+table+` where `+where+` limit 0`)
	if err != nil || e.use == Condition || e.use == Assignment || t.Kind() != outrider.Postgres {
		return err
	}
	// With a second branch, CASE resolves a domain to its base type.
	var name string
	if err := t.Row([]any{&name}, `select pg_typeof((select case when true then `+e.SQL+` else null end from `+table+` limit 0))::text`); err != nil {
		return err
	}
	if name == "oid" && e.use == Content {
		return errLargeObject
	}
	if e.Binary = name == "bytea"; !e.Binary {
		e.SQL += `::text`
	}
	return nil
}
