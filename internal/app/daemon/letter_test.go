package daemon

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
)

// What an endpoint refuses for good arrives where the configuration wants its dead letters.
func TestDeadLetterOfAnEndpoint(t *testing.T) {
	var mu sync.Mutex
	calls := map[string][]http.Header{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		calls[r.URL.Path] = append(calls[r.URL.Path], r.Header)
		if r.URL.Path == "/orders" {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
	}))
	defer server.Close()
	db := "sqlite:" + filepath.Join(t.TempDir(), "outbox.db")
	up(t, db)
	id := add(t, db)
	d, err := New(t.Context(), Options{Stdout: io.Discard, Logger: slog.New(slog.DiscardHandler), Config: load(t, patient.YAML(fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations:
  - {name: calls, from: earliest, http: {allow: [127.0.0.1/32]}, to: %q, dead_letter: %q}`, db[len("sqlite:"):], server.URL+"/{aggregate_type}s", server.URL+"/dead")))})
	if err != nil {
		t.Fatal(err)
	}
	serve(t, d)
	testkit.Until(t, "the letter arrives", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(calls["/dead"]) > 0
	})
	mu.Lock()
	defer mu.Unlock()
	if h := calls["/dead"][0]; len(calls["/orders"]) != 1 || h.Get("Webhook-Id") != id || h.Get("Outrider-Dead-Letter-Class") != "refused" {
		t.Errorf("the endpoint was called %d times, and the letter has %v", len(calls["/orders"]), h)
	}
}
