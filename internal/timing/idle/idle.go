// Package idle lengthens the intervals of a source's polls while the source has no work.
//
// The daemon puts a Silence into the context of each source whose idle_poll asks for it. Loops
// that find none in their context keep their normal interval.
package idle

import (
	"context"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// MaxInterval is the longest interval to which a poll grows.
	MaxInterval = 10 * time.Second
	// silencePerInterval makes a poll's delay small in relation to the silence that precedes it.
	silencePerInterval = 10
)

// Silence measures the time since a source last had work. It is safe for concurrent use.
// A nil Silence lengthens no interval.
type Silence struct {
	limit time.Duration

	mu    sync.Mutex
	since time.Time
	ended chan struct{} // nil unless an interval has been lengthened
}

// NewSilence returns a Silence that begins now, and that lengthens intervals up to limit.
func NewSilence(limit time.Duration) *Silence { return &Silence{limit: limit, since: time.Now()} }

// End records work or a wake-up, and returns all polls to their normal interval.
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
// silence ends; otherwise it is nil.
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

// Sleep waits for Interval, but at most for longest, and at most for normal after the silence has ended.
// It returns false if ctx has ended.
func (s *Silence) Sleep(ctx context.Context, normal, longest time.Duration) bool {
	delay, ended := s.Interval(normal)
	wait(ctx, min(delay, longest), ended, normal)
	return ctx.Err() == nil
}

// Postpone delays an infrequent job by d if the silence has lasted for ten seconds, but at most for a
// second beyond its end.
func (s *Silence) Postpone(ctx context.Context, d time.Duration) {
	if _, ended := s.Interval(time.Second); ended != nil {
		wait(ctx, d, ended, time.Second)
	}
}

// wait returns after d, or after ended is closed and afterEnd has passed. Queries that resumed at
// once would compete with the work that has ended the silence.
func wait(ctx context.Context, d time.Duration, ended <-chan struct{}, afterEnd time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	select {
	case <-ended:
		ctxtime.Sleep(ctx, afterEnd)
	case <-ctx.Done():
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
	MetricsPoll
)

// Fix returns a context in which some polls keep their normal interval.
func Fix(ctx context.Context, polls ...Poll) context.Context {
	for _, p := range polls {
		ctx = context.WithValue(ctx, p, true) //nolint:fatcontext // one value for each poll
	}
	return ctx
}

// IsFixed reports whether Fix has exempted a poll.
func IsFixed(ctx context.Context, p Poll) bool { return ctx.Value(p) != nil }

// For returns the Silence that a poll follows, or nil.
func For(ctx context.Context, p Poll) *Silence {
	if IsFixed(ctx, p) {
		return nil
	}
	return From(ctx)
}
