package mapping

import (
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
)

// Term is Spec.Where, or one of the conditions that AND joins in it.
type Term struct {
	// Text is as the user wrote it, and SQL is for use in a statement.
	Text, SQL string
	Columns   []string
}

// WhereTerms returns Spec.Where as one Term, and divided into its terms. Both are empty without
// Spec.Where. Only the whole condition tolerates rows on which it fails.
func (t *Table) WhereTerms() (whole, divided []Term) {
	x := t.sql.condition
	if x == nil {
		return nil, nil
	}
	whole = []Term{{t.Where, x.Guarded(), t.sql.columns[x]}}
	for _, text := range sqldb.Conjuncts(t.Kind(), t.Where) {
		f, err := usersql.Parse(t.Kind(), whereKey, text, usersql.Condition)
		if err != nil {
			return whole, whole
		}
		divided = append(divided, Term{text, f.SQL, t.columnsIn(f)})
	}
	return whole, divided
}
