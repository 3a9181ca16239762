package httpsink

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/headerfield"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

// receiver keeps what it gets, by path.
type receiver struct {
	*httptest.Server
	mu      sync.Mutex
	changed *sync.Cond
	got     map[string][]sinktest.Arrived
	missing bool // /missing is
}

func newReceiver(t *testing.T) *receiver {
	t.Helper()
	r := &receiver{got: map[string][]sinktest.Arrived{}, missing: true}
	r.changed = sync.NewCond(&r.mu)
	r.Server = httptest.NewServer(r)
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	case r.missing && req.URL.Path == "/missing":
		http.NotFound(w, req)
	case req.URL.Path == "/busy":
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	case len(body) > 1<<20:
		http.Error(w, "too much", http.StatusRequestEntityTooLarge)
	case string(body) == "poison":
		http.Error(w, "I don't like it", http.StatusUnprocessableEntity)
	default:
		a := sinktest.Arrived{Place: r.URL + req.URL.Path, ID: req.Header.Get("webhook-id"), Payload: body, Headers: headers(req.Header)}
		a.Key, a.HasKey = a.Headers["outrider-key"]
		delete(a.Headers, "outrider-key")
		r.got[a.Place] = append(r.got[a.Place], a)
		r.changed.Broadcast()
	}
}

// headers are those that are not HTTP's, with small letters.
func headers(h http.Header) map[string]string {
	out := map[string]string{}
	for name, values := range h {
		name = strings.ToLower(name)
		if slices.Contains([]string{"accept-encoding", "content-length", "user-agent", "webhook-id", "webhook-timestamp", "webhook-signature"}, name) {
			continue
		}
		slices.Sort(values)
		out[name] = strings.Join(values, "|")
	}
	return out
}

// wanted are those of a message.
func wanted(m sink.Message) map[string]string {
	h := http.Header{}
	for name, value := range sinktest.Headers(m) {
		name = strings.ToLower(headerfield.Name(name))
		h[name] = append(h[name], value)
	}
	h["content-type"] = []string{m.ContentType}
	return headers(h)
}

func (r *receiver) read(t *testing.T, place string, n int) []sinktest.Arrived {
	t.Helper()
	late := time.AfterFunc(sinktest.Patience, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		n = 0
		r.changed.Broadcast()
	})
	defer late.Stop()
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.got[place]) < n {
		r.changed.Wait()
	}
	return slices.Clone(r.got[place])
}

var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}

func open(t *testing.T, cfg Config) *Sink {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSuite(t *testing.T) {
	sinktest.Run(t, sinktest.Harness{ChecksLease: true, New: func(t *testing.T) sinktest.Env {
		network, r := sinktest.NewNetwork(), newReceiver(t)
		return sinktest.Env{
			Open:  func(t *testing.T) sink.Sink { return open(t, Config{Timeout: 10 * time.Second, dial: network.Dial}) },
			Place: r.URL + "/here", OtherPlace: r.URL + "/there", Missing: r.URL + "/missing",
			Make: func(*testing.T) {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.missing = false
			},
			Refusing: func(*testing.T) string { return r.URL + "/busy" },
			MaxBytes: 1<<20 + 1, Fits: 1 << 20, Headers: wanted,
			Poison: func(m *sink.Message) { m.Payload = []byte("poison") },
			Stall:  network.Stall, Left: network.Left, Break: network.Break,
			Read: r.read,
		}
	}})
}
