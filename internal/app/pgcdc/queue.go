package pgcdc

import (
	"sync"

	"github.com/jackc/pglogrepl"
)

// The decoder waits for the writer at either limit.
const (
	queueBytes = 2 << 20
	// queueEvents lets two commits fit one page of the relay, which has 5,000 events by
	// default. If more have been committed, the relay discards its first read and repeats it.
	queueEvents = 2000
)

// position is a point between two transactions of the log.
type position struct {
	lsn    pglogrepl.LSN
	micros int64 // a time before which all commits precede lsn
}

type counts struct{ events, unmappable int }

func (c *counts) add(other counts) {
	c.events += other.events
	c.unmappable += other.unmappable
}

// batch is events in the binary format of COPY.
type batch struct {
	rows []byte
	// partial reports that the last source transaction continues in the next batch.
	// The remaining fields are then unset.
	partial bool
	end     position
	counts  counts
}

// queue passes events from the decoder to the writer in bounded memory. Whatever
// arrives during one write forms the next batch, so batching adds no delay.
type queue struct {
	ready chan struct{}

	mu        sync.Mutex
	drained   sync.Cond
	closed    bool
	rows      []byte
	events    int // in rows
	boundary  int // the length of the rows of finished transactions
	end       position
	finished  counts
	current   counts
	splitting bool // the writer has a part of the current transaction
}

func newQueue(start position) *queue {
	q := &queue{ready: make(chan struct{}, 1), end: start}
	q.drained.L = &q.mu
	return q
}

func (q *queue) signal() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

func (q *queue) full() bool { return len(q.rows) >= queueBytes || q.events >= queueEvents }

// add appends an event to the current transaction, and waits while the queue is full.
func (q *queue) add(e *event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.rows = e.appendRow(q.rows)
	q.events++
	q.current.events++
	if e.unmappable {
		q.current.unmappable++
	}
	for q.full() && !q.closed {
		q.signal()
		q.drained.Wait()
	}
}

// advance finishes the current transaction, if any. Without events it does not wake the
// writer, whose checkpoint would otherwise cause the next one.
func (q *queue) advance(to position) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.end = position{max(q.end.lsn, to.lsn), max(q.end.micros, to.micros)}
	if q.current.events > 0 {
		q.finished.add(q.current)
		q.boundary, q.current, q.splitting = len(q.rows), counts{}, false
		q.signal()
	}
}

// take removes the finished transactions or, if there are none, a part of one that does
// not fit. It reuses spare, the rows of the previous batch.
func (q *queue) take(spare []byte) batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := batch{rows: q.rows[:q.boundary], end: q.end, counts: q.finished}
	if q.finished.events == 0 && (q.splitting || q.full()) {
		b, q.splitting, q.events = batch{rows: q.rows, partial: true}, true, 0
	} else {
		q.events = q.current.events
	}
	if cap(spare) > 2*queueBytes { // enlarged by one large event
		spare = nil
	}
	q.rows = append(spare[:0], q.rows[len(b.rows):]...)
	q.boundary, q.finished = 0, counts{}
	q.drained.Signal()
	return b
}

// close releases a waiting decoder.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.drained.Signal()
}
