package httpsink

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// relayed is a running relay that sends events to a test server.
type relayed struct {
	*testing.T
	store *memstore.Store
	relay *relay.Relay
}

// startRelay responds to each event with the status for its payload.
func startRelay(t *testing.T, maxAttempts int, status func(payload string) int) relayed {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(status(string(body)))
	}))
	t.Cleanup(server.Close)
	s := open(t, Config{Allow: loopback})
	r := relayed{T: t, store: memstore.New(memstore.Config{})}
	var err error
	r.relay, err = relay.New(patient.Relay(relay.Config{Store: r.store, Logger: slog.New(slog.DiscardHandler), DuePoll: 10 * time.Millisecond, Destinations: []relay.Destination{{
		Name: "hook", Sink: s, To: func(*outrider.Record) (string, error) { return server.URL, nil },
		Retry:   relay.Retry{Immediate: -1, Base: 10 * time.Millisecond, Cap: 20 * time.Millisecond, MaxAttempts: maxAttempts},
		Breaker: relay.Breaker{Base: 10 * time.Millisecond, Cap: 20 * time.Millisecond},
	}}}))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.relay.Run(ctx) }) // the tests check what it delivers
	t.Cleanup(func() { stop(); running.Wait(); s.transport.CloseIdleConnections() })
	return r
}

func (r relayed) add(payload string) {
	r.Helper()
	tx := r.store.Begin()
	_, err := tx.Add(outrider.Event{AggregateType: "order", AggregateID: outrider.NewID(), Type: "Placed", Payload: []byte(payload)})
	if err == nil {
		err = tx.Commit()
	}
	if err != nil {
		r.Fatal(err)
	}
}

func (r relayed) failed() []store.Entry {
	page, err := r.store.List(r.Context(), store.ListParams{State: store.Failed})
	if err != nil {
		r.Fatal(err)
	}
	return page.Entries
}

func (r relayed) until(what string, done func(relay.DestinationHealth) bool) {
	r.Helper()
	testkit.Until(r, what, func() bool { return done(r.relay.Health().Destinations[0]) })
}

func TestRefusedEventFailsWhileOthersAreDelivered(t *testing.T) {
	t.Parallel()
	for _, status := range []int{403, 429, 502, 503, 504} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			t.Parallel()
			var refusals atomic.Int32
			r := startRelay(t, 2, func(payload string) int {
				if payload == "1" {
					refusals.Add(1)
					return status
				}
				return http.StatusOK
			})
			r.add("1")
			for sent := uint64(1); len(r.failed()) == 0; sent++ {
				if refusals.Load() > 200 {
					t.Fatal("the event repeats without limit")
				}
				r.add("2")
				r.until("another event is delivered", func(h relay.DestinationHealth) bool { return h.Delivered >= sent })
			}
			if e := r.failed(); len(e) != 1 || !strings.Contains(e[0].Message, fmt.Sprint(status)) {
				t.Errorf("failed: %+v", e)
			}
		})
	}
}

func TestRejectedCredentialsAreAnOutage(t *testing.T) {
	t.Parallel()
	var status, requests atomic.Int32
	status.Store(http.StatusUnauthorized)
	r := startRelay(t, 5, func(string) int { requests.Add(1); return int(status.Load()) })
	for range 10 {
		r.add("1")
	}
	r.until("each event could have used its attempts", func(h relay.DestinationHealth) bool {
		if len(r.failed()) > 0 {
			t.Fatal("an event failed")
		}
		return requests.Load() > 60 && h.Circuit == "open" && strings.Contains(h.Error, "401")
	})
	status.Store(http.StatusOK)
	r.until("all events are delivered", func(h relay.DestinationHealth) bool { return h.Delivered == 10 })
}
