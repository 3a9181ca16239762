package httpsink

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

func TestOneBadResponseDoesNotPauseTheHost(t *testing.T) {
	for name, test := range map[string]struct {
		response string
		want     sink.Status
	}{
		"Malformed": {"not HTTP\r\n\r\n", sink.Retry},
		"Closed":    {"", sink.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); string(body) != "bad" {
					return
				}
				conn, _, err := http.NewResponseController(w).Hijack()
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = io.WriteString(conn, test.response)
				conn.Close()
			}))
			t.Cleanup(srv.Close)
			s := open(t, Config{Allow: loopback})
			bad := message(srv.URL, "bad")
			bad.Row = "1"
			for i := range 2 * hostFailures {
				if r := publish(t, s, bad)[0]; r.Status != test.want {
					t.Fatalf("attempt %d: got %v (%v), want %v", i, r.Status, r.Err, test.want)
				}
			}
			if r := publish(t, s, message(srv.URL, "good"))[0]; r.Status != sink.Delivered {
				t.Errorf("another event: got %v (%v), want delivered", r.Status, r.Err)
			}
		})
	}
}

func TestLeaseExpiresWhileWaitingForTheHost(t *testing.T) {
	var requests atomic.Int32
	srv := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	t.Cleanup(srv.Close)
	b := sink.Batch{
		LeaseValid: func() bool { return requests.Load() == 0 },
		Report: func(i int, r sink.Result) {
			if r.Status != sink.Delivered && !errors.Is(r.Err, sink.ErrLeaseExpired) {
				t.Errorf("message %d: %v (%v)", i, r.Status, r.Err)
			}
		},
	}
	for range 10 {
		m := message(srv.URL, "{}")
		m.Key = ""
		b.Messages = append(b.Messages, m)
	}
	open(t, Config{Allow: loopback, MaxPerHost: 1}).Publish(t.Context(), b)
	if n := requests.Load(); n != 1 {
		t.Errorf("got %d requests, want 1", n)
	}
}
