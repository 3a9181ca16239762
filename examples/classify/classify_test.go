package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/task"
)

func TestRefusalHoldsTheType(t *testing.T) {
	want := taskfail.Of(task.HoldType(nil, time.Minute))
	for _, status := range []int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, 529, http.StatusUnauthorized} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(status)
		}))
		t.Cleanup(server.Close)
		_, err := ask(t.Context(), server.URL, "go.example", "key")
		if got := taskfail.Of(err); got.Kind != want.Kind || got.After != want.After {
			t.Errorf("status %d gives %#v", status, got)
		}
	}
}

func TestUntrustedCertificateHoldsTheType(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	if _, err := ask(t.Context(), server.URL, "go.example", "key"); taskfail.Of(err).Kind != taskfail.HoldType {
		t.Errorf("got %v", err)
	}
}
