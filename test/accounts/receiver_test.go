package accounts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

// response is what the receiver does with a request. With status 0, it closes the connection.
type response struct {
	status    int
	processed bool
}

var (
	accepted     = response{http.StatusOK, true}
	rejected     = response{http.StatusUnprocessableEntity, false}
	failedBefore = response{http.StatusInternalServerError, false}
	failedAfter  = response{http.StatusInternalServerError, true}

	// finalResponses can be repeated forever, because each uses an attempt.
	finalResponses = []response{accepted, rejected, rejected, failedBefore, failedAfter}
	anyResponses   = []response{
		failedBefore, failedAfter, {0, true}, {0, false},
		{http.StatusBadGateway, true}, {http.StatusServiceUnavailable, true}, {http.StatusServiceUnavailable, false},
	}
)

func (r response) String() string {
	text := fmt.Sprint(r.status)
	if r.status == 0 {
		text = "lost"
	}
	if r.processed && r != accepted {
		text += "(processed)"
	}
	return text
}

// payload identifies an event by its number, which counts from 1.
type payload struct {
	Event  int  `json:"event"`
	Edited bool `json:"edited,omitempty"`
	// Slow events wait for hours after a server error.
	Slow bool `json:"slow,omitempty"`
}

func (p payload) json() []byte {
	text, _ := json.Marshal(p) // it has only numbers and booleans
	return text
}

type request struct {
	payload
	response
	destination, operation string
	rerouted               bool
}

func (r request) String() string {
	return fmt.Sprintf("event %d to %s: %v edited=%t rerouted=%t %s", r.Event, r.destination, r.response, r.Edited, r.rerouted, r.operation)
}

// ledger has requests in the order of their arrival.
type ledger []request

func (l ledger) of(destination string, event int) ledger {
	return selectAll(l, func(r request) bool { return r.destination == destination && r.Event == event })
}

// ofConsumer is like of, but includes the requests under the destination's other names.
func (l ledger) ofConsumer(destination string, event int) ledger {
	return selectAll(l, func(r request) bool { return consumerOf(r.destination) == consumerOf(destination) && r.Event == event })
}

func (l ledger) normal() ledger   { return selectAll(l, func(r request) bool { return !r.rerouted }) }
func (l ledger) rerouted() ledger { return selectAll(l, func(r request) bool { return r.rerouted }) }

func (l ledger) confirmed() bool {
	return slices.ContainsFunc(l, func(r request) bool { return r.response == accepted })
}

func (l ledger) processed() bool {
	return slices.ContainsFunc(l, func(r request) bool { return r.processed })
}

// refused reports whether a sender can know that no request was processed.
func (l ledger) refused() bool {
	return !slices.ContainsFunc(l, func(r request) bool { return r.response != rejected })
}

// content describes the confirmed payloads as a verdict does.
func (l ledger) content() string {
	edited := map[bool]bool{}
	for _, r := range l {
		edited[r.Edited] = edited[r.Edited] || r.response == accepted
	}
	switch {
	case edited[true] && edited[false]:
		return "both"
	case edited[true]:
		return "edited"
	case edited[false]:
		return "original"
	}
	return ""
}

// renamedSuffix distinguishes the new name of a destination, whose consumer stays the same.
const renamedSuffix = "-v2"

func consumerOf(destination string) string { return strings.TrimSuffix(destination, renamedSuffix) }

type scriptKey struct {
	consumer string
	event    int
}

// receiver serves /DESTINATION and, for reroutes, /DESTINATION/parking.
type receiver struct {
	url string

	mu       sync.Mutex
	scripts  map[scriptKey][]response // the last response is repeated
	requests ledger
}

func newReceiver(t *testing.T) *receiver {
	t.Helper()
	r := &receiver{scripts: map[scriptKey][]response{}}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *receiver) parkingURL(destination string) string {
	return r.url + "/" + destination + "/parking"
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	got := request{operation: req.Header.Get("replay_id")}
	got.destination, got.rerouted = strings.CutSuffix(req.URL.Path[1:], "/parking")
	if err := json.NewDecoder(req.Body).Decode(&got.payload); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	switch status := r.record(got).status; {
	case status == 0:
		panic(http.ErrAbortHandler)
	case status != http.StatusOK:
		if got.Slow {
			w.Header().Set("Retry-After", "3600")
		}
		http.Error(w, "the receiver failed", status)
	}
}

func (r *receiver) record(got request) response {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := scriptKey{consumerOf(got.destination), got.Event}
	got.response = accepted
	if script := r.scripts[key]; len(script) > 0 {
		got.response, r.scripts[key] = script[0], script[min(1, len(script)-1):]
	}
	r.requests = append(r.requests, got)
	return got.response
}

func (r *receiver) respond(destination string, event int, script []response) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.scripts[scriptKey{consumerOf(destination), event}] = script
}

func (r *receiver) repair() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.scripts)
}

func (r *receiver) ledger() ledger {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.requests)
}
