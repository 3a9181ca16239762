package rowstore

import (
	"database/sql"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// A fingerprint is a 64-bit hash of the columns that make up a row's message. It is read with the
// row and compared when the delivery is recorded. See docs/internals/row-store.md.

// fingerprintSQL holds the expressions for a row's fingerprint.
type fingerprintSQL struct {
	stored  string // for any statement on the table
	reading string // for a query with events.once, which has already converted the payload
	// tracked is false for Outrider's own tables, whose events are never updated.
	tracked bool
}

// messageColumns returns the columns of a message, without those that any update can change.
func (e *events) messageColumns() (columns []*Column) {
	names := []string{e.ID, e.EventID, e.AggregateType, e.AggregateID, e.Type, e.Key, e.ContentType, e.Headers, e.Payload}
	for _, h := range e.HeaderColumns {
		_, name, _ := cutHeader(h)
		written := slices.ContainsFunc(e.written(), func(w [2]string) bool { return w[1] == name })
		if !written && !e.columns[name].Is("time") && (e.Status == nil || name != e.Status.Column) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if c := e.columns[name]; c != nil && !c.Touched {
			columns = append(columns, c)
		}
	}
	return columns
}

func (e *events) compileFingerprint(tracked bool) fingerprintSQL {
	if !tracked {
		return fingerprintSQL{stored: `0`, reading: `0`}
	}
	columns := e.messageColumns()
	f := fingerprintSQL{tracked: true, stored: e.hashOf(columns, ""), reading: e.hashOf(columns, "")}
	if e.once != "" && !e.readsLargeObjects(e.Payload) {
		f.reading = e.hashOf(columns, `outrider_payload`)
	}
	return f
}

// hashOf returns the expression for the hash of some columns. payload, unless it is empty,
// replaces the payload column. SQLite has no hash function, so it returns the input of textHash.
func (e *events) hashOf(columns []*Column, payload string) string {
	parts := make([]string, len(columns))
	for i, c := range columns {
		col := e.col(c.Name)
		if c.Name == e.Payload && payload != "" {
			col = payload
		}
		switch large := c.Name == e.Payload || c.Name == e.Headers; {
		case e.kind == outrider.SQLite:
			parts[i] = `typeof(` + col + `) || hex(` + col + `)`
		case e.kind == outrider.MySQL && large:
			parts[i] = `coalesce(sha2(` + col + `, 256), '-')`
		case e.kind == outrider.MySQL:
			parts[i] = `coalesce(hex(cast(` + col + ` as binary)), '-')`
		case c.base == "bytea":
			parts[i] = fmt.Sprintf(`coalesce(hashtextextended(encode(sha256(%s::bytea), 'hex'), %d), 0)`, col, i+1)
		default:
			parts[i] = fmt.Sprintf(`coalesce(hashtextextended(%s::text collate "C", %d), 0)`, col, i+1)
		}
	}
	switch e.kind {
	case outrider.SQLite:
		return `(` + strings.Join(parts, ` || ',' || `) + `)`
	case outrider.MySQL:
		return `cast(conv(left(sha2(concat_ws(',', ` + strings.Join(parts, `, `) + `), 256), 15), 16, 10) as signed)`
	}
	return `(` + strings.Join(parts, ` # `) + `)`
}

// textHash scans a text as its hash.
type textHash int64

// Scan implements sql.Scanner.
func (h *textHash) Scan(src any) error {
	text, ok := src.(string)
	if !ok {
		return fmt.Errorf("cannot hash a value of type %T", src)
	}
	*h = textHash(hashText(text))
	return nil
}

func hashText(text string) int64 {
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(text)) // never fails
	return int64(sum.Sum64())
}

// fingerprintDest returns the scan destination that stores a fingerprint in n.
func (e *events) fingerprintDest(n *int64) any {
	if e.kind == outrider.SQLite && e.fingerprint.tracked {
		return (*textHash)(n)
	}
	return n
}

// sameContent is the condition that a row has the fingerprint of one of some rows. It is not
// available on SQLite.
func (e *events) sameContent(rows []*row) (string, []any) {
	values := make([]any, len(rows))
	for i, r := range rows {
		values[i] = r.fingerprint
	}
	if e.kind == outrider.Postgres && len(rows) > 1 { // a subquery is hashed, whereas an array is searched
		return e.fingerprint.stored + ` in (select unnest(?::bigint[]))`, []any{all[int64](values)}
	}
	return e.list(e.fingerprint.stored, `bigint`, values)
}

// readFingerprints reads the rows with some IDs that satisfy a condition, without their content.
// The result is indexed by row ID. lock is a locking clause or "".
func (s scanner) readFingerprints(t *tx, ids []any, where string, args []any, lock string) (map[string]*row, error) {
	found := make(map[string]*row, len(ids))
	for chunk := range slices.Chunk(ids, most) {
		to := s.reader()
		to.dest = append(to.dest, s.fingerprintDest(&to.contentHash))
		in, list := s.ids(chunk)
		err := t.rows(func(result *sql.Rows) error {
			r := &row{}
			err := to.scan(result, r)
			found[r.rec.Row] = r
			return err
		}, `select `+s.bare+`, `+s.fingerprint.stored+` from `+s.byID+` where `+s.those(in, where)+lock, slices.Concat(list, args)...)
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (e *events) idsOfRows(rows []*row) []any {
	ids := make([]any, len(rows))
	for i, r := range rows {
		ids[i] = e.idOf(r.at)
	}
	return ids
}

// deliveryReader returns the select list and the reader for rows that are about to be sent. The
// outbox's number is read with the rows, because another process can replace it; see reuse.go.
func (s scanner) deliveryReader(lastFlag *[]byte) (columns string, to *reader) {
	to = s.reader(lastFlag)
	to.dest = append(to.dest, &to.number, s.fingerprintDest(&to.contentHash))
	number := `coalesce((select outrider_source.number from {sources} outrider_source where outrider_source.source = ` + s.text(s.source) + `), 0)`
	return s.record + `, ` + s.lastFlag() + `, ` + number + `, ` + s.fingerprint.reading, to
}
