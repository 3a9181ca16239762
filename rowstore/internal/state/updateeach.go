package state

import (
	"math/bits"
	"reflect"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// The limits of a statement that has values for each row.
const (
	maxCaseRows  = 512     // the server's work grows with the square of the rows
	maxCaseBytes = 1 << 20 // of strings; well below MySQL's max_allowed_packet
)

// RowChange is the Change of one row.
type RowChange struct {
	Key    mapping.SortKey
	Change *Change
}

// UpdateEach is Update with a change for each row. Changes that differ only in their arguments share
// a statement, for several hundred rows. It ignores empty changes. No row may occur twice.
func (e *EventRows) UpdateEach(t *Tx, changes []RowChange, where string, args ...any) error {
	var clauses []string // in the order of their first rows
	groups, byKey := map[string][]mapping.SortKey{}, make(rowChanges, len(changes))
	for _, c := range changes {
		if c.Change.Empty() {
			continue
		}
		clause, _ := c.Change.Clause()
		if groups[clause] == nil {
			clauses = append(clauses, clause)
		}
		groups[clause] = append(groups[clause], c.Key)
		byKey[c.Key] = c.Change
	}
	build := func(keys []mapping.SortKey) (string, []any) { return e.updateStatement(byKey.merge(e.m, keys)) }
	for _, clause := range clauses {
		for keys := groups[clause]; len(keys) > 0; {
			n := byKey.chunkSize(keys)
			if err := e.exec(t, keys[:n], build, where, args); err != nil {
				return err
			}
			keys = keys[n:]
		}
	}
	return nil
}

// rowChanges has the change of each row. Its methods take rows whose changes have the same clause.
type rowChanges map[mapping.SortKey]*Change

// chunkSize returns how many of the first rows fit into one statement.
func (c rowChanges) chunkSize(keys []mapping.SortKey) int {
	bytes, equal := 0, true
	for i, key := range keys {
		for j, a := range c[key].set {
			equal = equal && reflect.DeepEqual(a.args, c[keys[0]].set[j].args)
			for _, arg := range a.args {
				text, _ := arg.(string)
				bytes += len(key) + len(text)
			}
		}
		if !equal && (i >= maxCaseRows || bytes > maxCaseBytes) {
			return max(i, 1)
		}
	}
	return len(keys)
}

// merge returns one Change that has the effect of each row's own.
func (c rowChanges) merge(m *mapping.Mapping, keys []mapping.SortKey) *Change {
	set := slices.Clone(c[keys[0]].set)
	for i, first := range set {
		if slices.ContainsFunc(keys, func(key mapping.SortKey) bool { return !reflect.DeepEqual(c[key].set[i].args, first.args) }) {
			set[i] = c.caseByRow(m, keys, i)
		}
	}
	return &Change{m, set}
}

// caseByRow returns assignment i as a CASE with a branch for each row.
func (c rowChanges) caseByRow(m *mapping.Mapping, keys []mapping.SortKey, i int) assignment {
	column, branches, end := c[keys[0]].set[i].column, len(keys), ` end`
	if m.Kind() == outrider.Postgres {
		// Each text becomes a prepared statement, so the last branch is repeated up to a power of two.
		branches = 1 << bits.Len(uint(branches-1))
		// No row reaches ELSE, but it gives the parameters the type of the column.
		end = ` else ` + m.Quote(column) + ` end`
	}
	var text strings.Builder
	var args []any
	for n := range branches {
		key := keys[min(n, len(keys)-1)]
		isRow, id := m.Keys.In([]mapping.SortKey{key})
		text.WriteString(` when ` + isRow + ` then ` + c[key].set[i].expression)
		args = append(append(args, id...), c[key].set[i].args...)
	}
	return assignment{column, `case` + text.String() + end, args}
}
