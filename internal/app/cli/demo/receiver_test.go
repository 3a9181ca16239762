package demo

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// delivery returns the request with which the HTTP sink sends an event.
func delivery(ctx context.Context, aggregateType, id string, size int) *http.Request {
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, "/events", strings.NewReader(strings.Repeat("x", size)))
	req.Header.Set("Outrider-Aggregate-Type", aggregateType)
	req.Header.Set("Webhook-Id", id)
	return req
}

func TestReceiverRecordsOnlyAcceptedOrders(t *testing.T) {
	r := newReceiver(play("a1+ b1!"))
	for _, test := range []struct {
		aggregateType, id string
		size, status      int
	}{
		{"order", "a1", maxPayload, http.StatusOK},
		{"order", "a1", maxPayload, http.StatusOK},
		{"order", "b1", maxPayload + 1, http.StatusRequestEntityTooLarge},
		{"invoice", "i1", 1, http.StatusOK},
	} {
		w := httptest.NewRecorder()
		r.ServeHTTP(w, delivery(t.Context(), test.aggregateType, test.id, test.size))
		if w.Code != test.status {
			t.Errorf("%+v: status %d", test, w.Code)
		}
	}
	if got := r.ledger.report(); got.Delivered != 1 || got.Duplicates != 1 || got.Waiting != 1 || got.Ghosts != 0 {
		t.Errorf("%+v", got)
	}
}

// A slow receiver records an event before it responds, so a crash in between causes a duplicate.
func TestSlowReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReceiver(play("a1+"))
		r.slow.Store(true)
		began := time.Now()
		r.ServeHTTP(httptest.NewRecorder(), delivery(t.Context(), "order", "a1", 1))
		if recorded, responded := r.ledger.firstDelivery().Sub(began), time.Since(began); recorded != slowDelay || responded != 2*slowDelay {
			t.Errorf("recorded after %v, responded after %v", recorded, responded)
		}
	})
}

func TestReceiverDoesNotAcknowledgeAnInterruptedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReceiver(play("a1+"))
		r.slow.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), slowDelay/2)
		defer cancel()
		defer func() {
			if aborted, got := recover() != nil, r.ledger.report(); !aborted || got.Delivered != 0 {
				t.Errorf("aborted %v, delivered %d", aborted, got.Delivered)
			}
		}()
		r.ServeHTTP(httptest.NewRecorder(), delivery(ctx, "order", "a1", 1))
	})
}
