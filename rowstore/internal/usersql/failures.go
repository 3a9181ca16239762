package usersql

import (
	"encoding/hex"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// Table is the table on which expressions are evaluated. An ID is an integer, a string or a []byte.
type Table struct {
	sqldb.Dialect
	// Quoted is the table's name in a statement, and ID that of its ID column.
	Quoted, ID string
	// Among returns the part that follows FROM in a query for the rows with some IDs.
	Among func(ids []any) (from string, args []any)
	// Page returns the next IDs of the rows that satisfy a condition, in order. after may be nil.
	Page func(q sqldb.Querier, where string, after any) ([]any, error)
}

// Failures returns an error for each of some rows: nil, or why an expression fails on it.
func (t *Table) Failures(q sqldb.Querier, e *Expression, ids []any) ([]error, error) {
	failures := make([]error, len(ids))
	if len(ids) == 0 {
		return failures, nil
	}
	// An error without any row, such as a dropped column, is not the fault of a row.
	if err := q.Try(nil, `select `+e.probe()+` from `+t.Quoted+` limit 0`); err != nil {
		return nil, fmt.Errorf("%s: %w", e.Key, err)
	}
	return failures, t.bisect(q, e, ids, failures)
}

func (t *Table) bisect(q sqldb.Querier, e *Expression, ids []any, failures []error) error {
	from, args := t.Among(ids)
	cause := q.Try(nil, `select max(`+e.probe()+`) from `+from, args...)
	switch {
	case !sqldb.IsDataError(cause):
		return cause
	case len(ids) == 1:
		// The cause is not wrapped, so that it is not taken for the failure of a statement.
		failures[0] = fmt.Errorf("%s: %s: %s", e.Key, errtext.ExpressionFailed, cause.Error())
		return nil
	}
	half := len(ids) / 2
	if err := t.bisect(q, e, ids[:half], failures[:half]); err != nil {
		return err
	}
	return t.bisect(q, e, ids[half:], failures[half:])
}

// maxFailures is the number of rows that a statement can list.
const maxFailures = 5000

// search returns the rows on which an expression fails, among some known ones and those that
// satisfy a condition. They are indexed by their literals.
func (t *Table) search(q sqldb.Querier, e *Expression, known []any, where string) (map[string]any, error) {
	found := map[string]any{}
	examine := func(ids []any) error {
		failures, err := t.Failures(q, e, ids)
		for i, failure := range failures {
			if failure != nil {
				found[t.literal(ids[i])] = ids[i]
			}
		}
		if err == nil && len(found) > maxFailures {
			return fmt.Errorf("%s: the SQL fails on more than %d rows; correct it so that it accepts every row", e.Key, maxFailures)
		}
		return err
	}
	for ids, last := known, any(nil); ; last = ids[len(ids)-1] {
		err := examine(ids)
		if err == nil {
			ids, err = t.Page(q, where, last)
		}
		if err != nil || len(ids) == 0 {
			return found, err
		}
	}
}

func (t *Table) literal(id any) string {
	switch id := id.(type) {
	case string:
		return t.Literal(id)
	case []byte:
		if t.Kind() == outrider.Postgres {
			return `decode('` + hex.EncodeToString(id) + `', 'hex')`
		}
		return `x'` + hex.EncodeToString(id) + `'`
	}
	return fmt.Sprint(id)
}
