package drills

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// noResponse is a status with which the receiver accepts a message but does not acknowledge it.
const noResponse = -1

type message struct {
	id, payload, replayID string
	accepted              bool
}

// receiver is the consumer: a webhook endpoint and a task handler.
type receiver struct {
	url string

	latency atomic.Int64 // of each response

	mu       sync.Mutex
	statuses map[string]int // by payload; the default is success
	outage   int            // the status for all other payloads, or 0
	messages []message
}

func newReceiver(t *testing.T) *receiver {
	t.Helper()
	r := &receiver{statuses: map[string]int{}}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

// destination returns the settings for this endpoint. A rate of 0 is unlimited.
func (r *receiver) destination(rate int) string {
	return fmt.Sprintf("to: %q, http: {allow: [127.0.0.1/32], timeout: 1m, max_per_second: %d}", r.url, rate)
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method != http.MethodPost { // a probe
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	body, err := io.ReadAll(req.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	status := r.receive(message{id: req.Header.Get("webhook-id"), payload: string(body), replayID: req.Header.Get("replay_id")})
	time.Sleep(time.Duration(r.latency.Load()))
	if status == noResponse {
		<-req.Context().Done()
	} else if status > 0 {
		http.Error(w, "rejected by the receiver", status)
	}
}

func (r *receiver) handleTask(_ context.Context, t *store.Task) error {
	if r.receive(message{payload: string(t.Payload), replayID: t.Headers["replay_id"]}) > 0 {
		return task.Reject(errors.New("rejected by the receiver"))
	}
	return nil
}

func (r *receiver) receive(m message) (status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	status = cmp.Or(r.statuses[m.payload], r.outage)
	m.accepted = status <= 0
	r.messages = append(r.messages, m)
	return status
}

func (r *receiver) respond(status int, payloads ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, payload := range payloads {
		r.statuses[payload] = status
	}
}

func (r *receiver) repair() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.statuses)
	r.outage = 0
}

// respondToAll sets the status for the payloads that have none of their own.
func (r *receiver) respondToAll(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outage = status
}

// moveToClosedPort changes the URL to one that refuses connections until open is called.
func (r *receiver) moveToClosedPort(t *testing.T) (open func()) {
	t.Helper()
	address := fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t))
	r.url = "http://" + address
	return func() {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: r}}
		server.Start()
		t.Cleanup(server.Close)
	}
}

func (r *receiver) attempts() []message {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.messages)
}

func (r *receiver) payloads(selected func(message) bool) (payloads []string) {
	for _, m := range r.attempts() {
		if selected(m) {
			payloads = append(payloads, m.payload)
		}
	}
	return payloads
}

func (r *receiver) accepted() []string { return r.payloads(func(m message) bool { return m.accepted }) }

// sentBy returns the payloads that an operation sent, whether or not they were accepted.
func (r *receiver) sentBy(operation string) []string {
	return r.payloads(func(m message) bool { return m.replayID == operation })
}

// wantDelivered waits until exactly these payloads are accepted and recorded as published.
// Each argument lists the payloads of one key, in the order required of events.
func (d *drill) wantDelivered(keys ...string) {
	d.t.Helper()
	all := strings.Fields(strings.Join(keys, " "))
	testkit.Until(d.t, fmt.Sprint("the receiver has ", all), func() bool { return len(d.receiver.accepted()) >= len(all) })
	d.awaitListed("published", len(all))
	d.wantPayloads(d.receiver.accepted(), all...)
	for _, key := range keys {
		want := strings.Fields(key)
		got := slices.DeleteFunc(d.receiver.accepted(), func(p string) bool { return !slices.Contains(want, p) })
		if d.kind != "tasks" && !slices.Equal(got, want) {
			d.t.Fatalf("a key arrived in the order %v, want %v", got, want)
		}
	}
}

// wantPayloads ignores order, but not duplicates.
func (d *drill) wantPayloads(got []string, want ...string) {
	d.t.Helper()
	if !slices.Equal(sorted(got), sorted(want)) {
		d.t.Fatalf("received %v, want %v", got, want)
	}
}

func sorted(s []string) []string { return slices.Sorted(slices.Values(s)) }

// numbers returns "1" to n.
func numbers(n int) (s []string) {
	for i := range n {
		s = append(s, strconv.Itoa(i+1))
	}
	return s
}
