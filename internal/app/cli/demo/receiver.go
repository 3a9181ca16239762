package demo

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// maxPayload is the size of the largest payload that the receiver accepts.
	maxPayload = 64 << 10
	// slowDelay is the delay of a slow receiver, both before and after it accepts an event.
	slowDelay = 150 * time.Millisecond
)

// receiver is the webhook that records each delivered order in the ledger. It does not
// deduplicate, so that the ledger can count duplicates.
type receiver struct {
	server
	ledger *ledger
	slow   atomic.Bool
}

func newReceiver(l *ledger) *receiver {
	r := &receiver{ledger: l}
	r.handler = r
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	// An oversized body is read too, or the relay could see a reset instead of the status.
	size, err := io.Copy(io.Discard, req.Body)
	if err != nil || !r.delay(req) {
		panic(http.ErrAbortHandler) // returning would acknowledge the event
	}
	switch {
	case size > maxPayload:
		http.Error(w, fmt.Sprintf("the payload exceeds %d KiB", maxPayload>>10), http.StatusRequestEntityTooLarge)
	case req.Header.Get("Outrider-Aggregate-Type") == "order": // the ledger has no invoices or test messages
		r.ledger.deliver(req.Header.Get("Webhook-Id"), time.Now())
	}
	r.delay(req)
}

// delay waits if the receiver is slow. It returns false if the connection closes meanwhile.
func (r *receiver) delay(req *http.Request) bool {
	return !r.slow.Load() || ctxtime.Sleep(req.Context(), slowDelay)
}
