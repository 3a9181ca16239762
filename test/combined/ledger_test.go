package combined

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// Event types.
const (
	placed    = "OrderPlaced"
	shipped   = "OrderShipped"
	heartbeat = "outrider.heartbeat"
)

// email is in every payload. Only users who may view payloads can see any part of them, and
// the masking rules hide this field even from those users.
const email = "customer@example.com"

const orderSchema = `{"type": "object", "required": ["ref"], "properties": {"total": {"type": "integer"}}}`

// event is identified by its reference, which is both its aggregate ID and part of its payload.
type event struct {
	ref, key, eventType string
	total               string // JSON
}

func newEvent(ref string) event { return event{ref: ref, key: ref, eventType: placed} }

func (e event) payload() string {
	return fmt.Sprintf(`{"ref": "ref:%s", "email": %q, "total": %s}`, e.ref, email, cmp.Or(e.total, "1"))
}

var reference = regexp.MustCompile(`ref:([a-z]+-\d+)`)

// referenceIn finds an event's reference in a message of any format. It is empty for a heartbeat.
func referenceIn(message string) string {
	if match := reference.FindStringSubmatch(message); match != nil {
		return match[1]
	}
	return ""
}

// response is what a receiver did with a message.
type response string

const (
	accepted response = "accepted"
	rejected response = "rejected"
	// unacknowledged means that the receiver processed the message, but the connection broke.
	unacknowledged response = "unacknowledged"
)

// receipt is one message that arrived.
type receipt struct {
	ref, eventID string
	response     response
}

// ledger lists a destination's receipts in the order of arrival. It uses nothing that Outrider reports.
type ledger []receipt

func (l ledger) count(ref string, r response) int {
	n := 0
	for _, entry := range l {
		if entry.ref == ref && entry.response == r {
			n++
		}
	}
	return n
}

// webhook receives events, dead letters and tasks. Until repair is called, it rejects the
// references that start with "rejected" or "lost". It processes the first attempt of a "lost"
// one without acknowledging it, so the last error does not show that the event arrived.
type webhook struct {
	*httptest.Server
	responseTime atomic.Int64 // a time.Duration

	mu       sync.Mutex
	repaired bool
	ledgers  map[string]ledger // by path
}

func newWebhook(t *testing.T) *webhook {
	t.Helper()
	w := &webhook{ledgers: map[string]ledger{}}
	w.Server = httptest.NewServer(w)
	t.Cleanup(w.Close)
	return w
}

func (w *webhook) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || r.Header.Get("Webhook-Signature") == "" {
		http.Error(out, "incomplete or unsigned request", http.StatusBadRequest)
		return
	}
	ctxtime.Sleep(r.Context(), time.Duration(w.responseTime.Load()))
	switch w.record(r.URL.Path, referenceIn(string(body)), r.Header.Get("Webhook-Id")) {
	case rejected:
		status := http.StatusUnprocessableEntity
		if strings.HasPrefix(referenceIn(string(body)), "limited") {
			status = http.StatusTooManyRequests
			out.Header().Set("Outrider-Wait", "type")
			out.Header().Set("Retry-After", "3600")
		}
		http.Error(out, "cannot process "+string(body), status)
	case unacknowledged:
		panic(http.ErrAbortHandler)
	}
}

func (w *webhook) record(path, ref, eventID string) response {
	w.mu.Lock()
	defer w.mu.Unlock()
	result := accepted
	switch {
	case w.repaired || path == "/dead-letters":
	case strings.HasPrefix(ref, "lost") && w.ledgers[path].count(ref, unacknowledged) == 0:
		result = unacknowledged
	case strings.HasPrefix(ref, "lost"), strings.HasPrefix(ref, "rejected"), strings.HasPrefix(ref, "limited"):
		result = rejected
	}
	w.ledgers[path] = append(w.ledgers[path], receipt{ref, eventID, result})
	return result
}

func (w *webhook) repair() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.repaired = true
}

func (w *webhook) ledger(path string) ledger {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append(ledger(nil), w.ledgers[path]...)
}
