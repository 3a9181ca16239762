package mapping

import (
	"database/sql"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
)

// Keys selects, sorts and names rows by their sort keys and IDs. An ID of type any is a query
// argument: an int64, a uint64, a string or a []byte, depending on the column.
type Keys struct {
	table *Table
	times *Times
}

// Columns returns the select list of a sort key.
func (k *Keys) Columns() string {
	t := k.table
	var list []string
	for _, c := range t.OrderColumns {
		switch {
		case c.Class.IsTime():
			list = append(list, k.times.storedMicros(c, t.Quote(c.Name), k.times.zone))
		case c.Class == sqldb.Integer && t.Kind() == outrider.SQLite: // the column can hold other types
			list = append(list, `cast(`+t.Quote(c.Name)+` as integer)`)
		default:
			list = append(list, t.Text(c.Name))
		}
	}
	id := t.Quote(t.ID)
	if t.IDColumn.Class != sqldb.Integer {
		id = t.Text(t.ID)
	}
	return strings.Join(append(list, id), `, `)
}

// Scanner returns a scanner for Columns.
func (k *Keys) Scanner() KeyScanner {
	order := k.table.OrderColumns
	s := make(KeyScanner, len(order)+1)
	for i, c := range order {
		s[i].numeric = numericKeyPart(c)
	}
	s[len(order)].numeric = numericKeyPart(k.table.IDColumn)
	return s
}

// Select returns the sort keys of the rows of a query. from is the part that follows FROM.
func (k *Keys) Select(q sqldb.Querier, from string, args ...any) (keys []SortKey, err error) {
	s := k.Scanner()
	dest := s.Dest()
	err = sqldb.Repeat(func() error {
		keys = nil
		return q.Rows(func(r *sql.Rows) error {
			err := r.Scan(dest...)
			keys = append(keys, s.Key())
			return err
		}, `select `+k.Columns()+` from `+from, args...)
	})
	return keys, err
}

// Lookup returns the sort keys of the rows with some IDs, if they exist.
func (k *Keys) Lookup(q sqldb.Querier, ids []any) ([]SortKey, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	in, args := k.InIDs(ids)
	return k.Select(q, k.table.ByID+` where `+in, args...)
}

// Filter returns those of some rows that exist and satisfy a condition. lock is a locking clause or "".
func (k *Keys) Filter(q sqldb.Querier, keys []SortKey, where, lock string) ([]SortKey, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	in, args := k.In(keys)
	return k.Select(q, k.table.ByID+` where `+k.table.Narrow(in, where)+lock, args...)
}

// OrderBy returns the ORDER BY terms for the order of delivery. They are qualified, because
// PostgreSQL would otherwise sort by an output column of that name, which can be text.
func (k *Keys) OrderBy() string { return strings.Join(k.OrderTerms(), `, `) }

// OrderTerms returns the terms of OrderBy.
func (k *Keys) OrderTerms() (terms []string) {
	for _, c := range k.table.OrderColumns {
		terms = append(terms, k.times.SortTerms(c, k.table.Qualified(c.Name))...)
	}
	return append(terms, k.times.SortBy(k.table.ID))
}

// Precedes reports whether row a is sent before row b.
func (k *Keys) Precedes(a, b SortKey) bool {
	x, y := string(a), string(b)
	for _, c := range k.table.OrderColumns {
		var partX, partY string
		partX, x = cutKeyPart(c, x)
		partY, y = cutKeyPart(c, y)
		if order := k.times.compareKeyParts(c, partX, partY); order != 0 {
			return order < 0
		}
	}
	return x < y
}

// In returns the condition for some rows. There must be at least one.
func (k *Keys) In(keys []SortKey) (string, []any) { return k.InIDs(k.IDs(keys)) }

// InIDs is In for IDs.
func (k *Keys) InIDs(ids []any) (string, []any) {
	c := k.table.IDColumn
	columnType, _, _ := strings.Cut(c.Type, "(")
	switch {
	case c.Class == sqldb.Integer:
		columnType = "bigint"
	case columnType == "character":
		columnType = "bpchar"
	}
	return k.table.InList(k.table.Quote(c.Name), columnType, ids)
}

// IDKey returns the part of a sort key that identifies its row, even if a column of the order changes.
// A stored key can also be from a mapping with another order. An ID of fixed width is then still found, at its end.
func (k *Keys) IDKey(key SortKey) SortKey {
	rest := string(key)
	for _, c := range k.table.OrderColumns {
		_, rest = cutKeyPart(c, rest)
	}
	id := k.table.IDColumn
	width := keyWidth(id)
	if width == 0 || len(key) < width || id.Class == sqldb.Integer && isUnsignedID(rest) {
		return SortKey(rest)
	}
	return key[len(key)-width:]
}

// ID returns the ID in a sort key.
func (k *Keys) ID(key SortKey) any {
	rest := string(k.IDKey(key))
	switch class := k.table.IDColumn.Class; {
	case class == sqldb.Integer && len(rest) > 8:
		return binary.BigEndian.Uint64([]byte(rest[8:]))
	case class == sqldb.Integer:
		return int64(binary.BigEndian.Uint64([]byte(rest)) ^ 1<<63)
	case class == sqldb.Binary:
		return []byte(rest)
	}
	return rest
}

// IDs returns the IDs in some sort keys.
func (k *Keys) IDs(keys []SortKey) []any {
	ids := make([]any, len(keys))
	for i, key := range keys {
		ids[i] = k.ID(key)
	}
	return ids
}

// RowID returns the ID in a sort key as operators see it.
func (k *Keys) RowID(key SortKey) string { return rowid.Format(k.ID(key)) }

// RowIDs returns the RowID of each key.
func (k *Keys) RowIDs(keys []SortKey) []string {
	texts := make([]string, len(keys))
	for i, key := range keys {
		texts[i] = k.RowID(key)
	}
	return texts
}

// Describe names the first few of some rows, for a message.
func (k *Keys) Describe(keys []SortKey) string {
	const listed = 3
	switch list := strings.Join(k.RowIDs(keys[:min(len(keys), listed)]), ", "); {
	case len(keys) == 1:
		return "row " + list
	case len(keys) > listed:
		return fmt.Sprintf("rows %s and %d more", list, len(keys)-listed)
	default:
		return "rows " + list
	}
}

// DoneID returns the expression for a row's ID as {done} stores it.
func (k *Keys) DoneID() string {
	t := k.table
	switch id, binaryID := t.Qualified(t.ID), t.IDColumn.Class == sqldb.Binary; {
	case binaryID && t.Kind() == outrider.Postgres:
		return `encode(` + id + `, 'hex')`
	case binaryID:
		return `lower(hex(` + id + `))`
	case t.Kind() == outrider.Postgres:
		return id + `::text`
	case t.Kind() == outrider.MySQL:
		return `cast(` + id + ` as char)`
	default:
		return `cast(` + id + ` as text)`
	}
}

// ParseID parses a row ID that an operator entered. ok is false if no row of the table can have it.
func (k *Keys) ParseID(text string) (id any, ok bool) {
	return k.table.ParseValue(k.table.IDColumn, text)
}

// ParseIDs parses row IDs and omits the malformed ones.
func (k *Keys) ParseIDs(texts []string) (ids []any) {
	for _, text := range texts {
		if id, ok := k.ParseID(text); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// ParseListedID is the inverse of rowid.Format. Unlike ParseID, it does not normalize or validate text.
func (k *Keys) ParseListedID(text string) (id any, ok bool) {
	if class := k.table.IDColumn.Class; class == sqldb.Text || class == sqldb.UUID {
		return text, true
	}
	return k.ParseID(text)
}

// named implements Mapping.Named. derived has the row IDs from which event IDs are derived.
func (k *Keys) named(derived map[[16]byte]int64, ids []string) (where string, args []any) {
	values := map[string][]any{}
	for _, id := range ids {
		for operand, value := range k.comparisons(id, derived) {
			values[operand] = append(values[operand], value)
		}
	}
	if len(values) == 0 {
		return "", nil
	}
	var terms []string
	for _, operand := range slices.Sorted(maps.Keys(values)) {
		terms = append(terms, operand+` in `+sqldb.Placeholders(1, len(values[operand])))
		args = append(args, values[operand]...)
	}
	return `(` + strings.Join(terms, ` or `) + `)`, args
}

// comparisons returns the alternative ways in which a row can have an ID. Each maps the SQL
// before an equals sign to the value after it.
func (k *Keys) comparisons(id string, derived map[[16]byte]int64) map[string]any {
	t, found := k.table, map[string]any{}
	rowID := t.Quote(t.ID)
	if row, ok := k.ParseID(id); ok {
		found[rowID] = row
	}
	u, isUUID := rowid.ParseUUID(id)
	derivedFrom := derived[u]
	switch {
	case derivedFrom != 0 && (t.EventID == "" || IsExpression(t.EventID)):
		return map[string]any{rowID: derivedFrom}
	case t.EventID == "":
		return found
	case IsExpression(t.EventID):
		if operand, event, ok := t.textOperands(t.EventID, id); ok {
			found[operand] = event
		}
		return found
	}
	col, event, ok := t.Quote(t.EventID), any(id), true
	switch c := t.Columns[t.EventID]; {
	case c.Class == sqldb.Integer:
		event, ok = t.ParseValue(c, id)
	case c.Class != sqldb.Binary && c.Class != sqldb.UUID:
	case derivedFrom != 0:
		return map[string]any{col + ` is null and ` + rowID: derivedFrom}
	case c.Class == sqldb.Binary:
		event, ok = u[:], isUUID
	default:
		ok = isUUID
	}
	if ok {
		found[`(`+col+`)`] = event // a separate entry even if the column is also the row ID
	}
	return found
}

// ParseValue converts text to a query argument of a column's type.
func (t *Table) ParseValue(c *sqldb.Column, text string) (value any, ok bool) {
	switch c.Class {
	case sqldb.Integer:
		n, err := strconv.ParseInt(text, 10, 64)
		if errors.Is(err, strconv.ErrRange) && t.Kind() == outrider.MySQL {
			n, err := strconv.ParseUint(text, 10, 64)
			return n, err == nil
		}
		return n, err == nil
	case sqldb.Binary:
		if id, err := outrider.ParseID(text); err == nil {
			text = strings.ReplaceAll(id, "-", "")
		}
		b, err := hex.DecodeString(text)
		return b, err == nil && text != ""
	case sqldb.UUID:
		id, err := outrider.ParseID(text)
		return id, err == nil
	}
	return text, text != ""
}
