// Package idle lengthens the intervals of a source's polls while the source has no work.
//
// The daemon puts a Silence into the context of each source whose idle_poll asks for it. Loops
// that find none in their context keep their normal interval.
package idle

import (
	"context"
	"sync"
	"time"
)

const (
	// MaxInterval is the longest interval to which a poll grows.
	MaxInterval = 10 * time.Second
	// silencePerInterval makes a poll's delay small in relation to the silence that precedes it.
	silencePerInterval = 10
)

// Silence measures the time since a source last had work. It is safe for concurrent use.
type Silence struct {
	limit time.Duration

	mu    sync.Mutex
	since time.Time
	ended chan struct{} // nil unless an interval has been lengthened
}

// NewSilence returns a Silence that begins now, and that lengthens intervals up to limit.
func NewSilence(limit time.Duration) *Silence { return &Silence{limit: limit, since: time.Now()} }

// End records work or a wake-up, and returns all polls to their normal interval. s can be nil.
func (s *Silence) End() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since = time.Now(); s.ended != nil {
		close(s.ended)
		s.ended = nil
	}
}

// Interval returns the delay of a loop's next poll. If that exceeds normal, ended is closed when the
// silence ends; otherwise it is nil. s can be nil.
func (s *Silence) Interval(normal time.Duration) (delay time.Duration, ended <-chan struct{}) {
	if s == nil {
		return normal, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if delay = min(time.Since(s.since)/silencePerInterval, s.limit); delay <= normal {
		return normal, nil
	}
	if s.ended == nil {
		s.ended = make(chan struct{})
	}
	return delay, s.ended
}

// Sleep waits for Interval, but at most for longest. If the silence ends meanwhile, it waits at most
// for normal from then on, so that its poll does not compete with the new work. It returns false if ctx has ended.
func (s *Silence) Sleep(ctx context.Context, normal, longest time.Duration) bool {
	delay, ended := s.Interval(normal)
	timeout := time.After(min(delay, longest))
	for resumed := (<-chan time.Time)(nil); ; ended, resumed = nil, time.After(normal) {
		select {
		case <-ended:
			continue
		case <-resumed:
		case <-timeout:
		case <-ctx.Done():
		}
		return ctx.Err() == nil
	}
}

type silenceKey struct{}

// With returns a context whose loops follow s, which can be nil.
func With(ctx context.Context, s *Silence) context.Context {
	return context.WithValue(ctx, silenceKey{}, s)
}

// From returns the Silence of a context, or nil.
func From(ctx context.Context) *Silence {
	s, _ := ctx.Value(silenceKey{}).(*Silence)
	return s
}

// Poll is a loop that has its own key in the configuration.
type Poll int

// The loops that Fix can exempt.
const (
	SafetyPoll Poll = iota
	DuePoll
	WorkerPoll
)

// Fix returns a context in which some polls keep their normal interval.
func Fix(ctx context.Context, polls ...Poll) context.Context {
	for _, p := range polls {
		ctx = context.WithValue(ctx, p, true) //nolint:fatcontext // one value for each poll
	}
	return ctx
}

// For returns the Silence that a poll follows, or nil.
func For(ctx context.Context, p Poll) *Silence {
	if ctx.Value(p) != nil {
		return nil
	}
	return From(ctx)
}
