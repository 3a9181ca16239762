package channel

import (
	"io"
	"slices"
	"sync"
)

const (
	// batchBytes is the size at which a write takes no further message. It is the usual capacity of a
	// pipe, so most of the calls that a blocked parent has not read can still be withdrawn.
	batchBytes = 64 << 10
	// maxQueuedText is how much text, such as log records, can wait for a blocked parent.
	maxQueuedText = 1 << 20
)

// message is a line of the child's output, and the payload that follows it.
type message struct {
	line, payload []byte
	isCall        bool
}

// Writer writes the child's output from one goroutine, which combines the messages that have accumulated.
//
// A parent that stops reading must not stop the child, which has to renew its claims and leases. Callers
// therefore only queue their messages. The queue is bounded: each call in it occupies a slot of a worker or
// listener, and Write blocks once maxQueuedText is reached.
type Writer struct {
	finished chan struct{}

	mu         sync.Mutex
	queued     sync.Cond // signals the goroutine
	taken      sync.Cond // signals the callers of Write
	queue      []*message
	queuedText int
	noCalls    bool
	finishing  bool
}

func newWriter(out io.Writer) *Writer {
	w := &Writer{finished: make(chan struct{})}
	w.queued.L, w.taken.L = &w.mu, &w.mu
	go w.run(out)
	return w
}

// Write queues whole lines of text. After the parent's death, it drops what exceeds the limit.
func (w *Writer) Write(text []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.queuedText >= maxQueuedText {
		if w.noCalls || w.finishing {
			return len(text), nil
		}
		w.taken.Wait()
	}
	w.add(&message{line: slices.Clone(text)})
	return len(text), nil
}

// Finish returns a channel that is closed once the queued messages are written. Later ones are not.
func (w *Writer) Finish() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finishing = true
	w.queued.Signal()
	return w.finished
}

func (w *Writer) enqueue(m *message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(m)
}

func (w *Writer) add(m *message) {
	if !m.isCall {
		w.queuedText += len(m.line)
	}
	w.queue = append(w.queue, m)
	w.queued.Signal()
}

// withdraw removes a call from the queue. It returns false if its writing has begun.
func (w *Writer) withdraw(m *message) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.queue, m)
	if i >= 0 {
		w.queue = slices.Delete(w.queue, i, i+1)
	}
	return i >= 0
}

// stopCalls leaves all calls in the queue until they are withdrawn.
func (w *Writer) stopCalls() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.noCalls = true
	w.taken.Broadcast()
}

func (w *Writer) run(out io.Writer) {
	defer close(w.finished)
	for batch := w.take(nil); len(batch) > 0; batch = w.take(batch[:0]) {
		if _, err := out.Write(batch); err != nil { // the parent has died, and its input is about to end
			w.stopCalls()
		}
	}
}

// take waits for messages, and appends them to batch. It appends nothing once the Writer has finished.
// It copies each payload, whose owner can reuse it as soon as the call is abandoned.
func (w *Writer) take(batch []byte) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		w.queue = slices.DeleteFunc(w.queue, func(m *message) bool {
			if len(batch) >= batchBytes || m.isCall && w.noCalls {
				return false
			}
			if batch = append(append(batch, m.line...), m.payload...); !m.isCall {
				w.queuedText -= len(m.line)
			}
			return true
		})
		if len(batch) > 0 || w.finishing {
			w.taken.Broadcast()
			return batch
		}
		w.queued.Wait()
	}
}
