package mapping

import (
	"database/sql"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Fingerprint has the SQL for a 64-bit hash of the columns that make up a row's message. The hash
// is read with the row and compared when the delivery is recorded. See rowstore/README.md.
type Fingerprint struct {
	// Tracked is false for Outrider's own tables, whose events are never updated.
	Tracked bool
	// Stored is the expression for any statement on the table.
	Stored string
	// Joined is the expression for a query with Records.Join, which has already converted the payload.
	Joined string

	table   *Table
	records *Records
}

func newFingerprint(t *Table, records *Records) *Fingerprint {
	f := &Fingerprint{Tracked: !t.Builtin, Stored: `0`, Joined: `0`, table: t, records: records}
	if f.Tracked {
		f.Stored = hashColumns(t, f.columns(), "")
		f.Joined = f.Stored
		if records.Join != "" && !(Content{t}).ReadsLargeObjects(t.Payload) {
			f.Joined = hashColumns(t, f.columns(), joinedPayload)
		}
	}
	return f
}

// columns returns the columns of a message, without those that any update can change.
func (f *Fingerprint) columns() (columns []*sqldb.Column) {
	t := f.table
	names := []string{t.ID, t.EventID, t.AggregateType, t.AggregateID, t.Type, t.Key, t.ContentType, t.Headers, t.Payload}
	inputs := t.headerSources()
	for _, x := range t.sql.values {
		inputs = append(inputs, t.sql.columns[x]...)
	}
	for _, name := range inputs {
		if c := t.Columns[name]; c != nil && !t.IsControlColumn(name) && !c.Class.IsTime() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if c := t.Columns[name]; c != nil && !c.AutoUpdated {
			columns = append(columns, c)
		}
	}
	return columns
}

// ColumnTypes returns the types of the columns that the fingerprint covers.
func (f *Fingerprint) ColumnTypes() (types []string) {
	for _, c := range f.columns() {
		types = append(types, c.Type)
	}
	return types
}

// hashColumns returns the expression for a hash of some columns. payload, unless it is empty, replaces
// the payload column. SQLite has no hash function, so there it returns the input of HashText.
// Event IDs depend on the result, so it must not change between releases.
func hashColumns(t *Table, columns []*sqldb.Column, payload string) string {
	kind := t.Kind()
	var parts []string
	for i, c := range columns {
		col := t.Quote(c.Name)
		if c.Name == t.Payload && payload != "" {
			col = payload
		}
		switch large := slices.Contains(t.sql.columnsOf(t.Payload), c.Name) || slices.Contains(t.sql.columnsOf(t.Headers), c.Name); {
		case kind == outrider.SQLite:
			col = `typeof(` + col + `) || hex(` + col + `)`
		case kind == outrider.MySQL && large:
			col = `coalesce(sha2(` + col + `, 256), '-')`
		case kind == outrider.MySQL:
			col = `coalesce(hex(cast(` + col + ` as binary)), '-')`
		case c.BaseType == "bytea":
			col = fmt.Sprintf(`coalesce(hashtextextended(encode(sha256(%s::bytea), 'hex'), %d), 0)`, col, i+1)
		default:
			col = fmt.Sprintf(`coalesce(hashtextextended(%s::text collate "C", %d), 0)`, col, i+1)
		}
		parts = append(parts, col)
	}
	switch kind {
	case outrider.SQLite:
		return `(` + strings.Join(parts, ` || ',' || `) + `)`
	case outrider.MySQL:
		return `cast(conv(left(sha2(concat_ws(',', ` + strings.Join(parts, `, `) + `), 256), 15), 16, 10) as signed)`
	}
	return `(` + strings.Join(parts, ` # `) + `)`
}

// UpdateCanChange reports whether an update of other columns can change a fingerprint, through a
// trigger, a rule or a generated column. Only PostgreSQL shows all triggers to every role.
func (f *Fingerprint) UpdateCanChange(q sqldb.Querier) (can bool, err error) {
	if !f.Tracked || f.table.Kind() != outrider.Postgres || slices.ContainsFunc(f.columns(), func(c *sqldb.Column) bool { return c.Generated }) {
		return f.Tracked, nil
	}
	// Bit 16 of tgtype stands for UPDATE. Internal triggers enforce foreign keys.
	err = q.Row([]any{&can}, `with recursive tree (id) as (select to_regclass(?)::oid union select inhrelid from pg_inherits join tree on inhparent = id)
		select exists (select from tree join pg_trigger on tgrelid = id where not tgisinternal and tgtype & 16 <> 0)
			or exists (select from tree join pg_rewrite on ev_class = id)`, f.table.Quoted)
	return can, err
}

// HashText returns the 64-bit FNV-1a hash of a string.
func HashText(text string) int64 {
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(text)) // never fails
	return int64(sum.Sum64())
}

// textHash scans a string as its hash.
type textHash int64

// Scan implements sql.Scanner.
func (h *textHash) Scan(src any) error {
	text, ok := src.(string)
	if !ok {
		return fmt.Errorf("cannot hash a value of type %T", src)
	}
	*h = textHash(HashText(text))
	return nil
}

// Dest returns the scan destination that stores a fingerprint in n.
func (f *Fingerprint) Dest(n *int64) any {
	if f.table.Kind() == outrider.SQLite && f.Tracked {
		return (*textHash)(n)
	}
	return n
}

// In returns the condition that a row has one of some fingerprints. It is not available on SQLite.
func (f *Fingerprint) In(fingerprints []int64) (string, []any) {
	if f.table.Kind() == outrider.Postgres && len(fingerprints) > 1 { // a subquery is hashed, whereas an array is searched
		return f.Stored + ` in (select unnest(?::bigint[]))`, []any{fingerprints}
	}
	values := make([]any, len(fingerprints))
	for i, n := range fingerprints {
		values[i] = n
	}
	return f.table.InList(f.Stored, `bigint`, values)
}

// Read reads the rows with some IDs that satisfy a condition, with their fingerprints but without
// their content. The result is indexed by row ID. lock is a locking clause or "".
func (f *Fingerprint) Read(q sqldb.Querier, ids []any, where string, args []any, lock string) (map[string]*Row, error) {
	found := make(map[string]*Row, len(ids))
	reader := f.records.Reader(0)
	reader.Also(f.Dest(&reader.Fingerprint))
	for chunk := range slices.Chunk(ids, MaxBatch) {
		in, list := f.records.keys.InIDs(chunk)
		err := q.Rows(func(rows *sql.Rows) error {
			r := &Row{}
			err := reader.Scan(rows, r)
			found[r.Record.Row] = r
			return err
		}, `select `+f.records.Bare+`, `+f.Stored+` from `+f.table.ByID+` where `+f.table.Narrow(in, where)+lock, slices.Concat(list, args)...)
		if err != nil {
			return nil, err
		}
	}
	return found, f.records.Evaluate(q, slices.Collect(maps.Values(found))...)
}
