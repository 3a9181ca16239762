package tasks

import (
	"database/sql"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// batch has the lookups of one round trip that differ only in their arguments, such as the same search for each type.
// It sends them as one statement, in which each row also has the index of its lookup. That saves the round trips where
// there is no pipeline, and most of the cost of a statement where there is one.
//
// SQLite gains nothing, because it has no round trips and is slow to compile a long statement. Neither does an adopted
// table, whose claims have one type.
type batch[T any] struct {
	lookup[T]
	members []*result[T]
}

// batchOf returns the batch of the next round trip to which a lookup belongs.
func batchOf[T any](t *claimTx, l lookup[T]) *batch[T] {
	if b, ok := t.next.batches[l.query].(*batch[T]); ok {
		return b
	}
	if t.next.batches == nil {
		t.next.batches = map[string]any{}
	}
	b := &batch[T]{lookup: l}
	t.next.batches[l.query] = b
	send := func() error { return b.send(t) }
	if l.locksLimit {
		t.next.locks = append(t.next.locks, send)
	} else {
		t.afterLocks(send)
	}
	return b
}

func (b *batch[T]) send(t *claimTx) error {
	query, args := b.combined(t)
	if query != `` {
		return t.Queue(b.scanCombined, query, args...)
	}
	for _, r := range b.members {
		if err := t.Queue(b.scanInto(r), b.query, r.args...); err != nil {
			return err
		}
	}
	return nil
}

// combined returns the statement for all members, or an empty string if each should have its own.
func (b *batch[T]) combined(t *claimTx) (query string, args []any) {
	switch {
	case len(b.members) == 1, !t.o.NativeTasks, t.Kind() == outrider.SQLite:
		return ``, nil
	case t.Kind() == outrider.MySQL: // a derived table would copy the rows
		return b.union(`(select `, `, `+strings.TrimPrefix(b.query, `select `)+`)`)
	}
	if query, args = b.join(); query != `` || t.Pipelined() {
		return query, args
	}
	return b.union(`select `, `, * from (`+b.query+`) found`)
}

// union has a branch for each member, which consists of its index between two pieces of text.
func (b *batch[T]) union(before, after string) (query string, args []any) {
	branches := make([]string, len(b.members))
	for i, r := range b.members {
		branches[i] = before + strconv.Itoa(i) + after
		args = append(args, r.args...)
	}
	return strings.Join(branches, ` union all `), args
}

// join runs the query for each row of the arguments that differ, so that the text does not depend on the number of
// members. It returns an empty string unless these arguments are strings and integers.
//
// The outer limit excludes no row. It keeps the estimated cost low, which could otherwise trigger JIT compilation.
func (b *batch[T]) join() (query string, args []any) {
	indexes, total := make([]int, len(b.members)), 0
	for i, r := range b.members {
		indexes[i] = i
		total += r.limit
	}
	arrays, columns, args := `(select ?::bigint[])`, `member`, []any{indexes}
	var constants []any
	values := make([]string, len(b.members[0].args))
	for i, first := range b.members[0].args {
		if !slices.ContainsFunc(b.members, func(r *result[T]) bool { return !reflect.DeepEqual(r.args[i], first) }) {
			values[i] = `?`
			constants = append(constants, first)
			continue
		}
		switch first.(type) {
		case string:
			arrays += `, (select ?::text[])`
			args = append(args, argumentsAt[string](b.members, i))
		case int:
			arrays += `, (select ?::bigint[])`
			args = append(args, argumentsAt[int](b.members, i))
		default:
			return ``, nil
		}
		values[i] = `argument` + strconv.Itoa(i)
		columns += `, ` + values[i]
	}
	query = `select members.member, found.* from unnest(` + arrays + `) members (` + columns + `), lateral (` + replacePlaceholders(b.query, values) + `) found limit ?`
	return query, slices.Concat(args, constants, []any{total})
}

// argumentsAt returns one argument of each result.
func argumentsAt[A, T any](results []*result[T], i int) []A {
	values := make([]A, len(results))
	for j, r := range results {
		values[j], _ = r.args[i].(A)
	}
	return values
}

// replacePlaceholders substitutes SQL for the placeholders of a query for PostgreSQL, in order.
func replacePlaceholders(query string, values []string) string {
	var replaced strings.Builder
	var quote byte
	for _, c := range []byte(query) {
		switch {
		case c == quote:
			quote = 0
		case quote != 0:
		case c == '\'' || c == '"':
			quote = c
		case c == '?':
			replaced.WriteString(values[0])
			values = values[1:]
			continue
		}
		replaced.WriteByte(c)
	}
	return replaced.String()
}

func (b *batch[T]) scanCombined(rows *sql.Rows) error {
	row := indexedRow{rows: rows}
	value, err := b.scan(&row)
	r := b.members[row.index]
	r.rows = append(r.rows, value)
	return err
}

// indexedRow hides the first column of a combined statement from the scan function of a lookup.
type indexedRow struct {
	rows  *sql.Rows
	index int
}

func (r *indexedRow) Scan(dest ...any) error {
	return r.rows.Scan(append([]any{&r.index}, dest...)...)
}
