package sink

import "errors"

// Queue hands out a batch's messages so that each key's are delivered in order: the next
// one comes when the one before it has been delivered, and once one was not, the rest of
// its key is reported held. It is for sinks to what would take the next message behind one
// that it refused, or that was lost. Its methods are for one goroutine.
type Queue struct {
	batch  Batch
	ready  []int            // may be sent
	behind map[string][]int // key: its messages that wait for the one before them, in order
	left   int
}

// NewQueue begins with a batch.
func NewQueue(b Batch) *Queue {
	q := &Queue{batch: b, behind: map[string][]int{}, left: len(b.Messages)}
	for i := range b.Messages {
		key := b.Messages[i].Key
		if key == "" {
			q.ready = append(q.ready, i)
			continue
		}
		waits, known := q.behind[key]
		if known {
			waits = append(waits, i)
		} else {
			q.ready = append(q.ready, i)
		}
		q.behind[key] = waits
	}
	return q
}

// Left is how many messages have not been reported.
func (q *Queue) Left() int { return q.left }

// Next gives the index of a message that may be sent now. false: there is none until
// another one is done.
//
// Next does not check the lease; see NextToSend.
func (q *Queue) Next() (i int, ok bool) {
	if len(q.ready) == 0 {
		return 0, false
	}
	i, q.ready = q.ready[0], q.ready[1:]
	return i, true
}

// NextToSend is Next with a check of Batch.MaySend. If the lease has expired, it
// reports the messages that were ready and returns false, so Left may become 0.
func (q *Queue) NextToSend() (i int, ok bool) {
	if len(q.ready) > 0 && !q.batch.MaySend() {
		q.Stop(LeaseExpired())
	}
	return q.Next()
}

// Done reports what became of a message that Next has given.
func (q *Queue) Done(i int, r Result) {
	q.report(i, r)
	key := q.batch.Messages[i].Key
	if key == "" {
		return
	}
	waits := q.behind[key]
	if r.Status == Delivered {
		if len(waits) > 0 {
			q.ready = append(q.ready, waits[0])
			q.behind[key] = waits[1:]
		}
		return
	}
	delete(q.behind, key)
	for _, i := range waits {
		q.report(i, Result{Status: NotSent, Class: ClassHeld, Err: ErrHeld})
	}
}

// Stop reports all that Next would give, and what is behind it.
func (q *Queue) Stop(r Result) {
	for i, ok := q.Next(); ok; i, ok = q.Next() {
		q.Done(i, r)
	}
}

func (q *Queue) report(i int, r Result) {
	q.left--
	q.batch.Report(i, r)
}

// ErrHeld is the evidence for ClassHeld.
var ErrHeld = errors.New("blocked by an earlier message with the same key")
