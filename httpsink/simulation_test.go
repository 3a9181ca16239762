package httpsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// target is the kind of a simulated destination.
type target string

const (
	oneHost    target = "webhook"
	busyHosts  target = "hosts"      // another host gets events too
	deadHost   target = "dead"       // one of three hosts gets the failing events
	broker     target = "broker"     // one call at a time, like RabbitMQ
	partitions target = "partitions" // overlapping calls, like Kafka
)

var targets = []target{oneHost, busyHosts, broker, partitions}

// fault is what happens to a failing event.
type fault string

const (
	refused     fault = "refused"
	throttled   fault = "throttled"
	reset       fault = "reset"
	unanswered  fault = "unanswered"
	badGateway  fault = "502"
	serverError fault = "slow500"
	askedToWait fault = "retry-after"
)

var tableFaults = []fault{refused, throttled, reset, unanswered}

// typing is how event types are assigned.
type typing string

const (
	oneType       typing = ""
	separateTypes typing = "separate" // each prefix has three types of its own
	sharedTypes   typing = "shared"   // all prefixes share three types
)

func (ty typing) typeOf(prefix string, n int) string {
	switch ty {
	case separateTypes:
		return fmt.Sprint(prefix, n%3)
	case sharedTypes:
		return fmt.Sprint("Order", n%3)
	}
	return "OrderPlaced"
}

// The prefixes of keys.
const (
	sound     = "sound"
	failing   = "failing"
	excluded  = "excluded"
	elsewhere = "elsewhere"
)

// simulation is a store, a relay and a destination that counts what arrives.
type simulation struct {
	t     *testing.T
	store *memstore.Store
	to    target
	fault fault
	match bool
	keys  int // of each prefix; 0: each event has its own
	types typing

	latency      atomic.Int64 // in addition to the usual
	repaired     atomic.Bool
	usedAttempts atomic.Bool
	failures     atomic.Int64 // requests

	mu      sync.Mutex
	count   int
	added   []addedEvent // the sound and the failing ones
	arrived map[string]time.Time
	quota   quota
}

// quota accepts a number of requests per quotaPeriod, whatever their keys. The zero value accepts all.
type quota struct {
	requests, used int
	resetAt        time.Time
}

const quotaPeriod = 10 * time.Second

// overQuota counts a request, and returns its Retry-After in seconds, or 0.
func (s *simulation) overQuota() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := &s.quota
	if time.Until(q.resetAt) <= 0 {
		q.used, q.resetAt = 0, time.Now().Add(quotaPeriod)
	}
	q.used++
	if q.requests == 0 || q.used <= q.requests {
		return 0
	}
	return int(math.Ceil(time.Until(q.resetAt).Seconds()))
}

type addedEvent struct {
	id, key string
	at      time.Time
}

// seededStore implements backoff.Seeded.
type seededStore struct {
	*memstore.Store
	random *backoff.Source
}

func (s seededStore) JitterSource() *backoff.Source { return s.random }

func simulate(t *testing.T, to target, f fault, match bool, run func(*simulation)) {
	t.Helper()
	testkit.Timed(t, "the delays with default settings")
	synctest.Test(t, func(t *testing.T) {
		s := &simulation{t: t, store: memstore.New(memstore.Config{}), to: to, fault: f, match: match, arrived: map[string]time.Time{}}
		s.store.SetFaults(func(context.Context, memstore.Op) error {
			time.Sleep(25 * time.Millisecond)
			return nil
		}, nil)
		seeded := seededStore{s.store, backoff.NewSource(testkit.JitterSeed(t))}
		r, err := relay.New(relay.Config{Store: seeded, Logger: slog.New(slog.DiscardHandler), Gate: relay.NewGate(),
			Destinations: []relay.Destination{s.destination(to)}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- r.Run(ctx) }()
		defer func() {
			stop()
			t.Log("the relay has stopped:", <-done) // an error if events were still in flight
			time.Sleep(time.Minute)                 // for the calls that the relay has abandoned
		}()
		time.Sleep(time.Second)
		run(s)
	})
}

func (s *simulation) destination(to target) relay.Destination {
	webhook := open(s.t, Config{})
	webhook.transport.RegisterProtocol("http", s)
	d := relay.Destination{Name: "out", Sink: webhook, Limits: relay.Limits{Concurrency: webhook.cfg.MaxPerHost}}
	d.To = func(r *outrider.Record) (string, error) {
		if r.Attempts > 0 {
			s.usedAttempts.Store(true)
		}
		host := 0
		if strings.HasPrefix(r.Key, elsewhere) {
			host = 1
		} else if to == deadHost && strings.HasPrefix(r.Key, sound) {
			host = 1 + r.Lane%2
		}
		return fmt.Sprintf("http://host%d.test/%s/%s", host, r.Key, r.ID), nil
	}
	if s.match {
		d.Match = func(r *outrider.Record) bool { return !strings.HasPrefix(r.Key, excluded) }
	}
	if to == broker || to == partitions {
		d.Limits = relay.Limits{}
		d.Sink = memsink.New(memsink.Config{NoOrderInFlight: to == broker, Discard: true, Decide: func(ctx context.Context, m sink.Message) sink.Result {
			u, _ := parseURL(m.To)
			return webhook.call(ctx, &m, u) // without the host breaker
		}})
	}
	return d
}

// RoundTrip is the destination. It replaces the network.
func (s *simulation) RoundTrip(req *http.Request) (*http.Response, error) {
	key, id, _ := strings.Cut(req.URL.Path[1:], "/")
	resp := &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Header: http.Header{}}
	if seconds := s.overQuota(); seconds > 0 {
		s.failures.Add(1)
		resp.Header.Set("Retry-After", strconv.Itoa(seconds))
		resp.StatusCode = http.StatusTooManyRequests
		return resp, nil
	}
	time.Sleep(10*time.Millisecond + time.Duration(s.latency.Load()))
	if strings.HasPrefix(key, elsewhere) {
		return resp, nil
	}
	if s.repaired.Load() || strings.HasPrefix(key, sound) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.arrived[id] = cmp.Or(s.arrived[id], time.Now())
		return resp, nil
	}
	s.failures.Add(1)
	if s.fault != refused {
		httptrace.ContextClientTrace(req.Context()).GotConn(httptrace.GotConnInfo{})
	}
	switch s.fault {
	case refused, reset:
		return nil, errors.New("connection " + string(s.fault))
	case unanswered:
		<-req.Context().Done()
		return nil, req.Context().Err()
	case askedToWait:
		resp.Header.Set("Retry-After", "10")
		resp.StatusCode = http.StatusTooManyRequests
	case throttled:
		resp.StatusCode = http.StatusTooManyRequests
	case badGateway:
		resp.StatusCode = http.StatusBadGateway
	case serverError:
		time.Sleep(10 * time.Second)
		resp.StatusCode = http.StatusInternalServerError
	}
	return resp, nil
}

// add commits n events in one transaction.
func (s *simulation) add(prefix string, n int) {
	tx := s.store.Begin()
	for range n {
		s.count++
		key := fmt.Sprint(prefix, s.count%cmp.Or(s.keys, s.count+1))
		recs, err := tx.Add(outrider.Event{AggregateType: "order", AggregateID: key, Type: s.types.typeOf(prefix, s.count)})
		if err != nil {
			s.t.Fatal(err)
		}
		if prefix == sound || prefix == failing {
			s.added = append(s.added, addedEvent{recs[0].ID, key, time.Now()})
		}
	}
	if err := tx.Commit(); err != nil {
		s.t.Fatal(err)
	}
}

// sleep adds the excluded events and those for another host meanwhile.
func (s *simulation) sleep(d time.Duration) {
	for ; d > 0; d -= time.Second / 2 {
		half := min(d, time.Second/2) / 2
		time.Sleep(half)
		if s.to == busyHosts {
			s.add(elsewhere, 1)
		}
		if s.match {
			s.add(excluded, 1)
		}
		time.Sleep(half)
	}
}

// soundDelays returns the time until any sound event arrived, and the longest that one waited
// after that and a period of grace. onlyNew omits the events that were waiting at the first arrival.
func (s *simulation) soundDelays(grace time.Duration, onlyNew bool) (first, longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	success := time.Now()
	for _, at := range s.arrived {
		if at.Before(success) {
			success = at
		}
	}
	for _, e := range s.added {
		if strings.HasPrefix(e.key, sound) {
			at := cmp.Or(s.arrived[e.id], time.Now())
			first = max(first, success.Sub(e.at))
			if !onlyNew || e.at.After(success) {
				longest = max(longest, min(at.Sub(e.at), at.Sub(success)-grace))
			}
		}
	}
	return first, longest
}

func (s *simulation) waitingRows() int64 {
	status, err := s.store.Status(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return status.Destinations[0].Waiting.N
}

// await calls done with the lock, until it returns true.
func (s *simulation) await(limit time.Duration, done func() bool) {
	for began := time.Now(); ; time.Sleep(time.Second) {
		s.mu.Lock()
		ok, n := done(), len(s.arrived)
		s.mu.Unlock()
		if ok {
			return
		}
		if time.Since(began) > limit {
			s.t.Fatalf("%d of %d events have arrived after %v", n, len(s.added), limit)
		}
	}
}

// repair ends the fault, and checks that every event arrives in the order of its key.
func (s *simulation) repair(limit time.Duration) {
	s.repaired.Store(true)
	s.await(limit, func() bool { return len(s.arrived) == len(s.added) })
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := map[string]time.Time{}
	for _, e := range s.added {
		if s.arrived[e.id].Before(latest[e.key]) {
			s.t.Fatalf("an event of key %s overtook its predecessor", e.key)
		}
		latest[e.key] = s.arrived[e.id]
	}
}
