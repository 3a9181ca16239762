package restarts

import (
	"slices"
	"sync"
	"testing"
	"time"
)

// work is the payload of a task. It repeats the key and the group, so that the ledger does not depend on headers.
type work struct {
	Key, Group string
	Millis     int
	// Gate, unless it is empty, names the gate for which the handler waits.
	Gate string
	// Finishes makes the handler return normally when it is interrupted.
	Finishes bool
}

// call is one run of a handler.
type call struct {
	work
	id, taskType string
	sender       *generation

	ended, succeeded bool
	answered         time.Time // when the response was written
	abandoned        bool      // the worker has closed the connection
}

// ledger records the calls of all endpoints, and checks each against those before it.
type ledger struct {
	t *testing.T

	mu      sync.Mutex
	calls   []*call
	refused map[string]bool // the IDs for which an endpoint has answered "running"
	gates   map[string]chan struct{}
}

func (l *ledger) update(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *ledger) gate(name string) chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gates[name] == nil {
		l.gates[name] = make(chan struct{})
	}
	return l.gates[name]
}

func (l *ledger) begin(c *call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	running := 1
	for _, other := range l.calls {
		concurrent := !other.ended && other.taskType == c.taskType
		if concurrent && other.sender == c.sender {
			running++
		}
		switch {
		case other.id == c.id && !other.ended:
			l.t.Errorf("task %s has two handlers", c.id)
		case other.id == c.id && other.succeeded && !other.outlastedWait():
			l.t.Errorf("task %s %+v was called again after its handler had returned to %v", c.id, c.work, other.sender)
		case concurrent && c.Key != "" && other.Key == c.Key:
			l.t.Errorf("the unique key %s has two handlers: %s and %s", c.Key, other.id, c.id)
		case concurrent && c.Group != "" && other.Group == c.Group:
			l.t.Errorf("the group %s has two handlers: %s and %s", c.Group, other.id, c.id)
		}
	}
	if c.taskType == bulkType && running > bulkConcurrency {
		l.t.Errorf("%v runs %d handlers of the type %s", c.sender, running, c.taskType)
	}
	l.calls = append(l.calls, c)
}

// outlastedWait reports whether the worker may have stopped waiting before the response. An embedded
// one waits for its interrupted handlers.
func (c *call) outlastedWait() bool {
	stopped := c.sender.stopped.Load()
	return c.sender.Hasty && !c.sender.Embedded && stopped != nil && (c.answered.IsZero() || c.answered.After(*stopped))
}

// last returns a copy of the latest call of a task.
func (l *ledger) last(id string) (_ call, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range slices.Backward(l.calls) {
		if c.id == id {
			return *c, true
		}
	}
	return call{}, false
}

// wasRequested reports whether a task has started or was refused.
func (l *ledger) wasRequested(id string) (requested bool) {
	_, requested = l.last(id)
	return requested || l.wasRefused(id)
}

func (l *ledger) wasRefused(id string) (refused bool) {
	l.update(func() { refused = l.refused[id] })
	return refused
}
