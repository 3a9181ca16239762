package compat

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// webhook records the payloads that it accepts, prefixed with the URL's path. Until it is repaired,
// the suffix of a payload selects a failure.
type webhook struct {
	repaired atomic.Bool
	hanging  atomic.Int32

	mu       sync.Mutex
	accepted []string
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	payload, broken := strings.TrimPrefix(r.URL.Path, "/")+string(body), !h.repaired.Load()
	switch {
	case err != nil, broken && strings.HasSuffix(payload, "waiting"):
		w.WriteHeader(http.StatusInternalServerError)
	case broken && strings.HasSuffix(payload, "failed"):
		w.WriteHeader(http.StatusBadRequest)
	case broken && strings.HasSuffix(payload, "inflight"):
		h.hanging.Add(1)
		<-r.Context().Done()
	default:
		h.mu.Lock()
		defer h.mu.Unlock()
		h.accepted = append(h.accepted, payload)
	}
}

// take returns the payloads accepted since the previous call.
func (h *webhook) take() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	accepted := slices.Clone(h.accepted)
	h.accepted = nil
	return accepted
}
