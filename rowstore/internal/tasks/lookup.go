package tasks

import (
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claimTx is the transaction of a claim. Each query of a search depends on the results of those before
// it, but is usually predictable. With a pipeline, the claim prefetches these queries in one round trip. The
// search then makes the same decisions as without one. A wrong prediction only locks rows until the commit.
type claimTx struct {
	*state.Tx
	unrecorded func() []*store.Task     // see store.TakeParams; it can be nil
	held       map[string]time.Duration // the holds of types
	lastFlag   []byte                   // see state.Flags.QueueLast
	prefetched map[string]any           // a *result for each lookup that the search has not yet used
	rooms      map[string]*groupRooms   // the same for the groups of each type
	recorded   []*claim                 // the successes that the transaction has written
	promoted   bool                     // the search has made tasks ready
	leftGroups bool                     // the search has left groups to the next claim
	rounds     int                      // the calls of receive
	committed  []func()
}

// onCommit registers a change to the memory of this process.
func (t *claimTx) onCommit(f func()) { t.committed = append(t.committed, f) }

// receive waits for the results of all queued queries.
func (t *claimTx) receive() error {
	t.rounds++
	return t.Flush()
}

// forget discards the prefetched results. Call it after a write that can make a task claimable.
func (t *claimTx) forget() {
	clear(t.prefetched)
	clear(t.rooms)
}

func (t *claimTx) unrecordedKeys() (keys []mapping.SortKey) {
	if t.unrecorded == nil {
		return nil
	}
	for _, task := range t.unrecorded() {
		if c, err := claimOf(task); err == nil {
			keys = append(keys, c.row.Key)
		}
	}
	return keys
}

// lookup is a query of a search.
type lookup[T any] struct {
	query string // its last placeholder is the limit
	args  []any
	scan  func(*sql.Rows) (T, error)
	after func() error // queues a statement that must follow the query; it can be nil
	// statements queues several statements in place of the query, which then only identifies the lookup. It can be nil.
	statements func(scan func(*sql.Rows) error, limit int) error
}

func scanValue[T any](rows *sql.Rows) (value T, err error) {
	err = rows.Scan(&value)
	return value, err
}

// keyLookup selects sort keys. from is the part of the query that follows FROM.
func keyLookup(m *mapping.Mapping, from string, args []any) lookup[mapping.SortKey] {
	scanner := m.Keys.Scanner()
	dest := scanner.Dest()
	return lookup[mapping.SortKey]{query: `select ` + m.Keys.Columns() + ` from ` + from, args: args, scan: func(rows *sql.Rows) (mapping.SortKey, error) {
		err := rows.Scan(dest...)
		return scanner.Key(), err
	}}
}

// queued is a query whose result arrives when its round ends.
type queued struct {
	round int
	err   error
}

// wait takes a round trip unless the result has arrived.
func (q *queued) wait(t *claimTx) error {
	if q.err == nil && q.round == t.rounds {
		q.err = t.receive()
	}
	return q.err
}

// result has the rows of a lookup.
type result[T any] struct {
	queued
	rows  []T
	limit int
}

func (l lookup[T]) key() string { return fmt.Sprintf("%s %#v", l.query, l.args) }

func (l lookup[T]) queue(t *claimTx, limit int) *result[T] {
	r := &result[T]{queued: queued{round: t.rounds}, limit: limit}
	scan := func(rows *sql.Rows) error {
		row, err := l.scan(rows)
		r.rows = append(r.rows, row)
		return err
	}
	if l.statements != nil {
		r.err = l.statements(scan, limit)
	} else {
		r.err = t.Queue(scan, l.query, append(slices.Clip(l.args), limit)...)
	}
	if r.err == nil && l.after != nil {
		r.err = l.after()
	}
	return r
}

// prefetch sends the query with the next round trip. Without a pipeline, it does nothing.
func (l lookup[T]) prefetch(t *claimTx, limit int) {
	if !t.Pipelined() {
		return
	}
	if key := l.key(); t.prefetched[key] == nil {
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
