package ledger_test

import (
	"bytes"
	"context"
	"strconv"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

// A receiver is a sink that counts the deliveries of each event, with one byte per event.
type receiver struct {
	mu         sync.Mutex
	deliveries [writers][]uint8
	next       [writers][keysPerWriter]int // above the last number of each key
	distinct   int
	reordered  int
	malformed  int
}

func (r *receiver) Publish(_ context.Context, b sink.Batch) {
	r.mu.Lock()
	for _, m := range b.Messages {
		r.record(m.Payload)
	}
	r.mu.Unlock()
	for i := range b.Messages {
		b.Report(i, sink.Result{Status: sink.Delivered})
	}
	if b.Accepted != nil {
		b.Accepted()
	}
}

func (*receiver) Capabilities() sink.Capabilities { return sink.Capabilities{Order: true} }

func (*receiver) Close(context.Context) error { return nil }

func (r *receiver) record(payload []byte) {
	left, right, _ := bytes.Cut(payload, []byte(" "))
	w, writerErr := strconv.Atoi(string(left))
	serial, serialErr := strconv.Atoi(string(right))
	if writerErr != nil || serialErr != nil {
		r.malformed++
		return
	}
	for len(r.deliveries[w]) <= serial {
		r.deliveries[w] = append(r.deliveries[w], 0)
	}
	if r.deliveries[w][serial]++; r.deliveries[w][serial] > 1 {
		return
	}
	r.distinct++
	next := &r.next[w][serial%keysPerWriter]
	if serial < *next {
		r.reordered++
	}
	*next = max(*next, serial+1)
}

func (r *receiver) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.distinct
}

// compare requires exactly one delivery of each committed event, since no relay has crashed.
func (r *receiver) compare(t *testing.T, ledger [writers]*writer) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var lost, duplicated, uncommitted int
	for i, w := range ledger {
		deliveries := append(r.deliveries[i], make([]uint8, len(w.committed))...)
		for serial, committed := range w.committed {
			switch n := deliveries[serial]; {
			case !committed && n > 0:
				uncommitted++
			case committed && n == 0:
				if lost++; lost <= 10 {
					t.Errorf("event %d of writer %d was not delivered", serial, i)
				}
			case n > 1:
				duplicated++
			}
		}
	}
	if lost+duplicated+uncommitted+r.reordered+r.malformed > 0 {
		t.Errorf("%d events lost, %d duplicated, %d delivered after a rollback, %d out of order, %d malformed",
			lost, duplicated, uncommitted, r.reordered, r.malformed)
	}
}
