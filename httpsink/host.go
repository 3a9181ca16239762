package httpsink

import (
	"context"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/sink"
)

// hostsMost is how many hosts are remembered before those that rest are forgotten.
const hostsMost = 1000

// patience is how long a message waits for its turn at a host with a bound on its rate. Those
// behind it are told when to come again.
const patience = 500 * time.Millisecond

// host is what an endpoint's host bears.
type host struct {
	room chan struct{} // filled by requests under way
	rate *rate.Limiter // nil: no bound
	down hostBreaker
	took atomic.Pointer[time.Time] // when it took a message last

	refusals refusals
	requests atomic.Int64 // in progress or queued
	paced    pacing
}

// uncounted is a result that the host's breaker counts as neither success nor failure.
var uncounted = sink.Result{Status: sink.NotSent, Class: sink.ClassStopped}

func (s *Sink) host(name string) *host {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.hosts[name]
	if h == nil {
		if len(s.hosts) >= s.hostsMost {
			maps.DeleteFunc(s.hosts, func(_ string, h *host) bool { return h.rests() })
			s.hostsMost = max(hostsMost, 2*len(s.hosts)) // not for each new one
		}
		h = &host{room: make(chan struct{}, s.cfg.MaxPerHost)}
		if n := s.cfg.MaxPerSecond; n > 0 {
			h.rate = rate.NewLimiter(rate.Limit(n), max(1, n/10))
		}
		s.hosts[name] = h
	}
	return h
}

// rests reports whether nothing is to be known of the host: no request is under way, it is not
// left alone, and its rate is not used.
func (h *host) rests() bool {
	return len(h.room) == 0 && !h.down.paused() &&
		(h.rate == nil || h.rate.Tokens() >= float64(h.rate.Burst()))
}

// enter waits for room at a host. leave has to be called with what came of the request; without
// it, the result says why there is to be none.
func (h *host) enter(ctx context.Context, breaker *hostBreaker, m *sink.Message, probe bool) (leave func(sink.Result), refused sink.Result) {
	stopped := sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errStopped}
	select {
	case h.room <- struct{}{}:
	case <-ctx.Done():
		return nil, stopped
	}
	admitted, err := breaker.admit(m, probe)
	if err != nil {
		<-h.room
		return nil, sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: err}
	}
	leave = func(r sink.Result) {
		breaker.record(admitted, r)
		<-h.room
	}
	if h.rate == nil {
		return leave, sink.Result{}
	}
	turn := h.rate.Reserve()
	wait := turn.Delay()
	if wait > patience {
		turn.Cancel()
		leave(stopped)
		h.paced.add(1)
		return nil, sink.Result{Status: sink.NotSent, Class: sink.ClassThrottled, RetryAfter: wait,
			Err: fmt.Errorf(cause.RateLimit+"%v requests per second reached for this host", h.rate.Limit())}
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-t.C:
		return leave, sink.Result{}
	case <-ctx.Done():
		turn.Cancel()
		leave(stopped)
		return nil, stopped
	}
}

// fresh is how long it counts that another host took a message.
const fresh = 30 * time.Second

// placed notes what a host has taken, and says of what one does not take now that others do.
func (s *Sink) placed(h *host, r sink.Result) sink.Result {
	now := time.Now()
	if r.Status == sink.Delivered {
		h.took.Store(&now)
		return r
	}
	if r.Class != sink.ClassUnreachable && r.Class != sink.ClassThrottled {
		return r
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// An answer shows that it is not the way to all of them.
	r.Part = r.Class == sink.ClassThrottled && (s.several || len(s.hosts) > 1)
	for _, other := range s.hosts {
		if r.Part {
			break
		}
		at := other.took.Load()
		r.Part = other != h && at != nil && now.Sub(*at) < fresh
	}
	return r
}
