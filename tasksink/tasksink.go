// Package tasksink has a Go function handle events, in the process of the relay: work that
// follows from an event in the application itself, and needs no broker in between.
//
// An event is handled again after a failure, or after a crash, in the order of its key. For work
// that is slow, or has to keep a rate, see package task.
package tasksink

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/fanout"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/task"
)

// Handler handles an event; nil: it is done. An error counts as an attempt, and holds the event's
// key until it is tried again, after a pause by the destination's retry policy. task.Reject and
// task.RetryAfter say more; task.Snooze counts as an attempt here, too, and task.Postpone says that
// nothing can be handled now: all events wait. Several events are handled at once, those of a key
// one after another. ctx ends with the time that an event has, and when the relay stops. To have
// what a handler writes written once see package inbox: task.Complete is for tasks.
type Handler func(ctx context.Context, m sink.Message) error

// Config sets up a Sink.
type Config struct {
	// Do handles one event. Needed.
	Do Handler

	// Concurrency is how many events of one call are handled at once. Default: 16.
	Concurrency int

	// Timeout is how long one may take. Default: 30 s.
	Timeout time.Duration

	// Logger gets the stacks of panics. Default: slog.Default().
	Logger *slog.Logger
}

// Sink is a sink.Sink to a function.
type Sink struct {
	cfg Config

	mu   sync.Mutex
	late map[string]chan struct{} // keys whose handler goes on although its context has ended
}

var _ sink.Sink = (*Sink)(nil)

// New makes a Sink.
func New(cfg Config) (*Sink, error) {
	if cfg.Do == nil || cfg.Concurrency < 0 || cfg.Timeout < 0 {
		return nil, errors.New("tasksink: Config.Do is required, and Concurrency and Timeout must not be negative")
	}
	if cfg.Concurrency == 0 {
		cfg.Concurrency = 16
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = 30 * time.Second
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	return &Sink{cfg: cfg, late: map[string]chan struct{}{}}, nil
}

// Capabilities implements sink.Sink.
func (s *Sink) Capabilities() sink.Capabilities { return sink.Capabilities{Order: true} }

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error { return nil }

var (
	errStopped = errors.New("publish canceled before the event was handled")
	errLate    = errors.New("the handler timed out")
	errBusy    = errors.New("an earlier event with the same key is still being handled")
)

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) {
	fanout.Publish(ctx, b, s.cfg.Concurrency, errStopped, func(i int) sink.Result { return s.handle(ctx, b.Messages[i], b.MaySend) })
}

// patience is how long a handler may take to return once its context has ended.
const patience = time.Second

func (s *Sink) handle(ctx context.Context, m sink.Message, maySend func() bool) sink.Result {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	line := m.Key
	if line == "" {
		line = "\x00" + m.ID // which may come again while it is being handled
	}
	if !s.free(ctx, line) {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassHeld, Err: errBusy}
	}
	if !maySend() {
		return sink.LeaseExpired()
	}
	returned, over := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(over)
		returned <- s.call(ctx, m)
	}()
	var err error
	select {
	case err = <-returned:
	case <-ctx.Done():
		select {
		case err = <-returned:
		case <-time.After(patience):
			s.leave(line, over)
			return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: errLate}
		}
	}
	r := task.ResultOf(err)
	if r.Status == sink.Reject && errors.Is(ctx.Err(), context.DeadlineExceeded) { // the handler forbids a repetition
		r.MayHaveArrived = true
	} else if err != nil && ctx.Err() != nil { // it may have done a part
		return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: err}
	}
	return r
}

// call calls the handler. A panic is an error.
func (s *Sink) call(ctx context.Context, m sink.Message) error {
	return taskfail.Guard(s.cfg.Logger, "event handler panicked", m.ID, func() error { return s.cfg.Do(ctx, m) })
}

// free waits until nobody handles an event of the key any more.
func (s *Sink) free(ctx context.Context, key string) bool {
	s.mu.Lock()
	over := s.late[key]
	s.mu.Unlock()
	if over == nil {
		return true
	}
	select {
	case <-over:
		return true
	case <-ctx.Done():
		return false
	}
}

// leave remembers a handler that does not return: the next event of its key is not to overtake it.
func (s *Sink) leave(key string, over chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.late[key] = over
	go func() {
		<-over
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.late[key] == over {
			delete(s.late, key)
		}
	}()
}
