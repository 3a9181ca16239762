//go:build linux

package failover

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
)

type receipt struct {
	destination string
	n           int
	id          string
}

// receiver is the webhook of all destinations and workers.
type receiver struct {
	url          string
	destinations []string
	responding   sync.RWMutex

	mu       sync.Mutex
	receipts []receipt
}

func newReceiver(t *testing.T, destinations []string) *receiver {
	t.Helper()
	r := &receiver{destinations: destinations}
	s := httptest.NewServer(r)
	t.Cleanup(s.Close)
	r.url = s.URL
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	got := receipt{destination: request.URL.Path[1:], id: request.Header.Get("Webhook-Id")}
	if err := json.NewDecoder(request.Body).Decode(&got.n); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	r.receipts = append(r.receipts, got)
	r.mu.Unlock()
	r.responding.RLock()
	defer r.responding.RUnlock()
	w.WriteHeader(http.StatusOK)
}

// hold records requests, but delays their responses until during returns.
func (r *receiver) hold(during func()) {
	r.responding.Lock()
	defer r.responding.Unlock()
	during()
}

func (r *receiver) received() []receipt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.receipts)
}

// arrivals returns the rank of each event's first arrival, from 1.
func (r *receiver) arrivals(destination string) map[int]int {
	ranks := map[int]int{}
	for _, got := range r.received() {
		if got.destination == destination && ranks[got.n] == 0 {
			ranks[got.n] = len(ranks) + 1
		}
	}
	return ranks
}

func (r *receiver) checkComplete(events []event) (err error) {
	for _, destination := range r.destinations {
		ranks := r.arrivals(destination)
		if missing := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return ranks[e.n] > 0 }); len(missing) > 0 {
			err = errors.Join(err, fmt.Errorf("%s lacks %d of %d events, such as %+v", destination, len(missing), len(events), missing[:min(len(missing), 8)]))
		}
	}
	return err
}

func (r *receiver) checkOrder(ledger []event) error {
	for _, destination := range r.destinations {
		ranks, previous := r.arrivals(destination), map[int]int{}
		for _, e := range ledger {
			if ranks[e.n] < ranks[previous[e.key]] {
				return fmt.Errorf("%s received event %d of key %d before event %d", destination, e.n, e.key, previous[e.key])
			}
			previous[e.key] = e.n
		}
	}
	return nil
}

// checkIdentity requires that each received event was committed, and has one ID that no other event has.
func (r *receiver) checkIdentity(committed []event) error {
	receipts := r.received()
	for i, got := range receipts {
		if !slices.ContainsFunc(committed, func(e event) bool { return e.n == got.n }) {
			return fmt.Errorf("%+v is not in the ledger", got)
		}
		for _, earlier := range receipts[:i] {
			if (got.n == earlier.n) != (got.id == earlier.id) {
				return fmt.Errorf("an ID was reused or changed: received %+v, and then %+v", earlier, got)
			}
		}
	}
	return nil
}
