package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
)

// reloadTimeout is how long a new configuration can take to start.
const reloadTimeout = 25 * time.Second

var errStopping = errors.New("the daemon is stopping")

// Supervisor runs a Daemon and replaces it when the configuration is reloaded. A
// reload works like a rolling deployment within the process: the new daemon joins
// its sources, and only then does the old one stop gracefully. Its running tasks
// finish in the background; see worker.Process.
type Supervisor struct {
	load      func() (Options, error)
	endpoints *endpoints
	process   *worker.Process
	current   atomic.Pointer[Daemon]
	reloads   chan chan<- error
	stopped   chan struct{}
	cut       chan struct{}
	cutOnce   sync.Once
	running   sync.WaitGroup
}

// generation is a running Daemon.
type generation struct {
	*Daemon
	stop context.CancelFunc
	done chan struct{}
	err  error // valid when done is closed
}

// NewSupervisor opens the first daemon, as New does. load returns the options for
// each reload; if it is nil, the daemon offers no reload.
func NewSupervisor(ctx context.Context, o Options, load func() (Options, error)) (*Supervisor, error) {
	s := &Supervisor{load: load, endpoints: newEndpoints(), process: worker.NewProcess(),
		reloads: make(chan chan<- error), stopped: make(chan struct{}), cut: make(chan struct{})}
	first, err := s.open(ctx, o)
	if err != nil {
		return nil, err
	}
	s.current.Store(first)
	return s, nil
}

// Current returns the daemon that is in use.
func (s *Supervisor) Current() *Daemon { return s.current.Load() }

func (s *Supervisor) open(ctx context.Context, o Options) (*Daemon, error) {
	o.endpoints, o.process = s.endpoints, s.process
	if s.load != nil {
		o.Reload = s.Reload
	}
	return New(ctx, o)
}

// Run is Daemon.Run for whichever daemon is current. Call it once.
func (s *Supervisor) Run(ctx context.Context) error {
	defer s.running.Wait()
	defer close(s.stopped)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(ctx, func() { s.process.Shutdown(s.Current().options.Config.Relay) })
	current := s.start(ctx, s.Current())
	var reloadErr error // the result of the last reload
	for {
		select {
		case <-current.done:
			return current.err
		case result := <-s.reloads:
			current, reloadErr = s.reload(ctx, current)
			result <- reloadErr
		case <-current.converted:
			o := current.options
			o.Strict = false // an unavailable destination must not keep the relay on the old layout
			var err error
			if current, err = s.replace(ctx, current, o); err != nil {
				current.log.Error("cannot continue on the stream layout; retrying", "error", err, "hint", outrider.Hint(err))
				continue
			}
			current.log.Info("the outbox was converted; continuing on the stream layout")
			if reloadErr != nil { // a second destination is refused until the conversion
				current, reloadErr = s.reload(ctx, current)
			}
		}
	}
}

// reload loads the configuration, switches to it and logs the result. After an error, it returns current.
func (s *Supervisor) reload(ctx context.Context, current *generation) (*generation, error) {
	o, err := s.load()
	if err == nil {
		current, err = s.replace(ctx, current, o)
	}
	if err != nil {
		current.log.Error("reload failed; the previous configuration stays in use", "error", err, "hint", outrider.Hint(err))
	} else {
		current.log.Info("configuration reloaded")
	}
	return current, err
}

// replace switches to a daemon with the options o. After an error, it returns current.
func (s *Supervisor) replace(ctx context.Context, current *generation, o Options) (*generation, error) {
	next, err := s.startSuccessor(ctx, current, o)
	if err != nil {
		return current, err
	}
	next.activateEndpoints()
	s.current.Store(next.Daemon)
	s.retire(current)
	return next, nil
}

// Reload loads the configuration and switches to it. If the configuration is invalid
// or cannot start, the previous one keeps running.
func (s *Supervisor) Reload(ctx context.Context) error {
	result := make(chan error, 1)
	select {
	case s.reloads <- result:
		return <-result
	case <-s.stopped:
		return errStopping
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Cut cancels in-flight deliveries during shutdown.
func (s *Supervisor) Cut() { s.cutOnce.Do(func() { close(s.cut) }) }

func (s *Supervisor) start(ctx context.Context, d *Daemon) *generation {
	g := &generation{Daemon: d, done: make(chan struct{})}
	ctx, g.stop = context.WithCancel(ctx)
	s.running.Go(func() {
		defer close(g.done)
		defer g.stop()
		g.err = d.Run(ctx)
	})
	s.running.Go(func() {
		select {
		case <-s.cut:
			d.Cut()
		case <-g.done:
		}
	})
	return g
}

// retire stops a daemon in the background, because it may be serving the request
// that asked for the reload.
func (s *Supervisor) retire(g *generation) {
	g.retired.Store(true)
	g.stop()
	s.running.Go(func() {
		if <-g.done; g.err != nil {
			g.log.Warn("the previous configuration did not stop cleanly", "error", g.err)
		}
	})
}

// startSuccessor starts a daemon with the new configuration and waits until it works.
func (s *Supervisor) startSuccessor(ctx context.Context, current *generation, o Options) (*generation, error) {
	starting, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	d, err := s.open(starting, o)
	if err == nil {
		next := s.start(ctx, d)
		if err = next.awaitJoined(starting, current.Daemon); err == nil {
			return next, nil
		}
		next.retired.Store(true)
		next.stop()
		<-next.released
	}
	// The running daemon does not know the new configuration's secrets.
	return nil, outrider.WithHint(errors.New(o.Config.Redact(err.Error())), o.Config.Redact(outrider.Hint(err)))
}

// awaitJoined waits until each source has started or failed. A failure is an error
// unless the source is also failing in the previous daemon.
func (g *generation) awaitJoined(ctx context.Context, previous *Daemon) error {
	poll := time.NewTicker(watchEvery)
	defer poll.Stop()
	for !g.announced.Load() {
		select {
		case <-poll.C:
		case <-g.done:
			if g.err == nil {
				return errStopping
			}
			return g.err
		case <-ctx.Done():
			return fmt.Errorf("the new configuration did not start: %w", ctx.Err())
		}
	}
	for _, s := range g.sources {
		if _, failure := s.stands(); failure != nil && !previous.sourceFails(s.conf.Label()) {
			return failure
		}
	}
	return nil
}

func (d *Daemon) sourceFails(name string) bool {
	return slices.ContainsFunc(d.sources, func(s *source) bool {
		_, failure := s.stands()
		return s.conf.Label() == name && failure != nil
	})
}
