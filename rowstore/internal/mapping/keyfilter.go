package mapping

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
)

// WithoutKeys returns the end of a condition that a row has none of some ordering keys, and its arguments.
// It compares bytes, whatever the collation, so it never rejects a row of another key. It can accept a row
// of one of the keys, if only Reader can format the value.
func (t *Table) WithoutKeys(keys []string) (where string, args []any) {
	if len(keys) == 0 {
		return ``, nil
	}
	// A comparison is NULL if its value is, so COALESCE chooses the same setting as Reader.
	byKey, keyArgs := t.differsFrom(t.Key, keys)
	byAggregate, aggregateArgs := t.differsFrom(t.AggregateID, keys)
	return ` and coalesce(` + byKey + `, ` + byAggregate + `, true)`, slices.Concat(keyArgs, aggregateArgs)
}

// CanOmitIDs reports whether a PendingQuery may have OmitIDs.
func (t *Table) CanOmitIDs() bool {
	return t.Kind() == outrider.Postgres && t.IDColumn.Class == sqldb.Integer
}

// withoutIDs is like WithoutKeys for row IDs. The inner subquery hides their number from the planner,
// which would not hash a list that exceeds work_mem.
func (t *Table) withoutIDs(ids []int64) (where string, args []any) {
	if len(ids) == 0 {
		return ``, nil
	}
	return ` and ` + t.Quote(t.ID) + ` not in (select unnest((select ?::bigint[])))`, []any{ids}
}

// differsFrom returns the condition that a setting's value is none of some keys. It is NULL if the value is NULL.
func (t *Table) differsFrom(setting string, keys []string) (string, []any) {
	if setting == "" {
		return `null`, nil
	}
	value, column, x := t.Text(setting), t.Columns[setting], t.sql.values[setting]
	binary := column != nil && column.Class == sqldb.Binary || x != nil && x.Binary
	stored := t.storedKeys(keys, binary)
	args := make([]any, len(stored))
	for i, key := range stored {
		args[i] = key
	}
	switch kind := t.Kind(); {
	case len(stored) == 0:
		return `case when ` + value + ` is not null then true end`, nil
	case kind == outrider.Postgres && binary: // a subquery is hashed, whereas an array is searched
		return value + ` not in (select unnest(?::bytea[]))`, []any{stored}
	case kind == outrider.Postgres:
		return `(` + value + `) collate "C" not in (select unnest(?::text[]))`, []any{keys}
	case kind == outrider.SQLite:
		value = `cast(` + value + ` as blob)`
	case binary || column != nil && column.Charset == "utf8mb4":
		value = `cast(` + value + ` as binary)`
	default:
		value = `if(charset(` + value + `) = 'binary', cast(` + value + ` as binary), cast(convert(` + value + ` using utf8mb4) as binary))`
	}
	return value + ` not in ` + sqldb.Placeholders(1, len(args)), args
}

// storedKeys is the inverse of Reader.text. It omits the keys that no binary value is formatted as.
func (t *Table) storedKeys(keys []string, binary bool) (stored [][]byte) {
	for _, key := range keys {
		if !binary {
			stored = append(stored, []byte(key))
			continue
		}
		parsed, _ := t.ParseValue(&sqldb.Column{Class: sqldb.Binary}, key)
		if value, ok := parsed.([]byte); ok && rowid.Format(value) == key {
			stored = append(stored, value)
		}
	}
	return stored
}
