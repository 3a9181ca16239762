package tasks

import (
	"database/sql"
	"fmt"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// lookup is a query of a search. Lookups with the same text must scan their rows in the same way; see batch.
type lookup[T any] struct {
	query string // its last placeholder is the limit
	args  []any
	scan  func(mapping.RowScanner) (T, error)

	locksLimit bool // it precedes the other queries of its round trip
	locksTasks bool // it locks and reads tasks, so the flags must be read after it
	// statements queues several statements in place of the query, which then only identifies the lookup. It can be nil.
	statements func(scan func(*sql.Rows) error, limit int) error
}

func scanValue[T any](row mapping.RowScanner) (value T, err error) {
	err = row.Scan(&value)
	return value, err
}

// keyLookup selects sort keys. from is the part of the query that follows FROM.
func keyLookup(m *mapping.Mapping, from string, args []any) lookup[mapping.SortKey] {
	scanner := m.Keys.Scanner()
	dest := scanner.Dest()
	return lookup[mapping.SortKey]{query: `select ` + m.Keys.Columns() + ` from ` + from, args: args, scan: func(row mapping.RowScanner) (mapping.SortKey, error) {
		err := row.Scan(dest...)
		return scanner.Key(), err
	}}
}

// queued is a query whose result arrives when its round ends.
type queued struct{ round int }

// wait takes a round trip unless the result has arrived.
func (q queued) wait(t *claimTx) error {
	if q.round == t.rounds {
		return t.receive()
	}
	return t.failed
}

// result has the rows of a lookup.
type result[T any] struct {
	queued
	args  []any // including the limit
	limit int
	rows  []T
}

// lookupKey identifies a lookup, whatever its limit.
type lookupKey struct{ query, args string }

func (l lookup[T]) key() lookupKey {
	var args []byte
	for _, arg := range l.args {
		switch arg := arg.(type) {
		case string:
			args = append(strconv.AppendInt(args, int64(len(arg)), 10), ':')
			args = append(args, arg...)
		case int:
			args = append(strconv.AppendInt(args, int64(arg), 10), ' ')
		default:
			args = fmt.Appendf(args, "%#v ", arg)
		}
	}
	return lookupKey{l.query, string(args)}
}

// queue sends the query with the next round trip.
func (l lookup[T]) queue(t *claimTx, limit int) *result[T] {
	r := &result[T]{queued: queued{t.rounds}, args: append(slices.Clip(l.args), limit), limit: limit}
	t.next.locksTasks = t.next.locksTasks || l.locksTasks
	if l.statements != nil {
		t.afterLocks(func() error { return l.statements(l.scanInto(r), limit) })
		return r
	}
	b := batchOf(t, l)
	b.members = append(b.members, r)
	return r
}

// scanInto returns the function that adds a row to a result.
func (l lookup[T]) scanInto(r *result[T]) func(*sql.Rows) error {
	return func(rows *sql.Rows) error {
		row, err := l.scan(rows)
		r.rows = append(r.rows, row)
		return err
	}
}

// prefetch is queue for a later call of first. Without a pipeline, it does nothing.
func (l lookup[T]) prefetch(t *claimTx, limit int) {
	if !t.Pipelined() {
		return
	}
	key := l.key()
	if r, ok := t.prefetched[key].(*result[T]); !ok || r.limit < limit {
		t.prefetched[key] = l.queue(t, limit)
	}
}

// first returns the first n rows.
func (l lookup[T]) first(t *claimTx, n int) ([]T, error) {
	key := l.key()
	r, ok := t.prefetched[key].(*result[T])
	delete(t.prefetched, key)
	if !ok || r.limit < n {
		r = l.queue(t, n)
	}
	err := r.wait(t)
	return r.rows[:min(n, len(r.rows))], err
}
