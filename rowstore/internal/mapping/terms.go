package mapping

import "github.com/outrider-dev/outrider/internal/sqldb"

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
	whole = []Term{{t.Where, t.guards.of(x).value, x.columns}}
	for _, text := range sqldb.Conjuncts(t.Kind(), t.Where) {
		f, err := sqldb.ParseFragment(t.Kind(), text)
		if err != nil {
			return whole, whole
		}
		divided = append(divided, Term{text, f.SQL, t.columnsIn(f)})
	}
	return whole, divided
}
