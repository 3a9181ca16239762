package restarts

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"time"
)

// endpoint is one process of the application. It follows the protocol as the clients do.
type endpoint struct {
	ledger      *ledger
	running     sync.Map      // by unique value, or else by task ID
	interrupted chan struct{} // closed when an embedded child asks for that
}

func newEndpoint(l *ledger) *endpoint { return &endpoint{ledger: l, interrupted: make(chan struct{})} }

// handlerFor serves the requests of one generation, which tells the ledger who has sent them.
func (e *endpoint) handlerFor(sender *generation) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l, c := e.ledger, &call{id: r.Header.Get("Outrider-Id"), taskType: r.Header.Get("Outrider-Type"), sender: sender}
		body, err := io.ReadAll(r.Body)
		if r.Method != http.MethodPost || err != nil || json.Unmarshal(body, &c.work) != nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		if attempt := r.Header.Get("Outrider-Attempt"); attempt != "1" {
			l.t.Errorf("task %s was sent as attempt %s, although nothing has failed", c.id, attempt)
		}
		name := cmp.Or(r.Header.Get("Outrider-Unique"), c.id)
		if _, busy := e.running.LoadOrStore(name, true); busy {
			l.update(func() { l.refused[c.id] = true })
			w.Header().Set("Outrider-Refusal", "running")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		l.begin(c)
		succeeded := e.run(c, r.Context().Done())
		l.update(func() { c.ended, c.succeeded = true, succeeded })
		e.running.Delete(name)
		if w.Header().Set("Content-Length", "0"); !succeeded {
			w.Header().Set("Outrider-Refusal", "interrupted")
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_ = http.NewResponseController(w).Flush() // the worker may have closed the connection
		l.update(func() { c.answered = time.Now() })
	}
}

// run continues after the worker has closed the connection, as most handlers do.
func (e *endpoint) run(c *call, closed <-chan struct{}) (succeeded bool) {
	time.Sleep(time.Duration(c.Millis) * time.Millisecond)
	for c.Gate != "" {
		select {
		case <-e.ledger.gate(c.Gate):
			return true
		case <-e.interrupted:
			return c.Finishes
		case <-e.ledger.t.Context().Done():
			return false
		case <-closed:
			closed = nil
			e.ledger.update(func() { c.abandoned = true })
		}
	}
	return true
}
