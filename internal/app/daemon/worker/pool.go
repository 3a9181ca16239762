// Package worker runs the configured workers of one task table. Package task schedules the
// tasks; this package adds pauses, outage handling and health reporting.
package worker

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// SharedQueue is the name under which several workers register their table.
const SharedQueue = "tasks"

// Endpoint is a worker's configuration and its connection to the application.
type Endpoint struct {
	config.Worker
	// FixedPolls do not slow down while the source has no work.
	FixedPolls []idle.Poll
	// Transport is nil with Handlers. Tasks go through Sink, which is Transport with any tracing.
	Transport taskcall.Transport
	Sink      sink.Sink
	// DeclaredSchedules is httpsink.TaskSink.Schedules. It is used only with EndpointSchedules.
	DeclaredSchedules func(ctx context.Context, taskType string) ([]httpsink.Schedule, error)
}

// Table is a rowstore.Store, or a driver that embeds one.
type Table interface {
	store.TroubleLister
	RegisteredName(context.Context) (string, error)
	Tasks(ctx context.Context, name string, retryDelay time.Duration) (*rowstore.Tasks, error)
}

// Config sets up a Pool.
type Config struct {
	Endpoints []Endpoint
	// Relay supplies the shutdown timeouts.
	Relay config.Relay
	// Process, if set, connects the pool with those of the other configurations of its process.
	Process *Process
	// Stop, if set, is closed to stop the workers before the context of Run ends.
	Stop <-chan struct{}
	// Interrupt, if set, asks the application to interrupt its handlers at the end of Relay.SoftTimeout.
	// It reports whether it has asked.
	Interrupt func() bool
	// Ended is called after each recorded attempt.
	Ended  func(queue string, t *store.Task, o store.Outcome, took time.Duration)
	Logger *slog.Logger
}

// Pool runs the workers of one table. Operators see the table as one destination, the queue.
type Pool struct {
	cfg     Config
	table   Table
	queue   string
	workers []*worker

	canceled context.Context // ends when requests must be abandoned
	cancel   context.CancelFunc
	awaiting sync.WaitGroup // the calls of awaitHandler, which end with canceled

	running     atomic.Bool
	inFlight    atomic.Int64
	completed   atomic.Uint64
	lastSuccess atomic.Pointer[time.Time]

	started time.Time // the origin of the times in causes
	causes  cause.Tracker
}

// New registers the queue in the database. A queue keeps its first name, so workers can be
// added and renamed, and can share the table with Go programs.
func New(ctx context.Context, table Table, c Config) (*Pool, error) {
	queue, err := table.RegisteredName(ctx)
	if err != nil {
		return nil, err
	}
	if len(c.Endpoints) == 1 {
		queue = cmp.Or(queue, c.Endpoints[0].Name)
	}
	p := &Pool{cfg: c, table: table, queue: cmp.Or(queue, SharedQueue), started: time.Now()}
	p.canceled, p.cancel = context.WithCancel(context.WithoutCancel(ctx))
	for _, e := range c.Endpoints {
		tasks, err := table.Tasks(ctx, p.queue, e.FirstRetryDelay())
		if err != nil {
			return nil, err
		}
		w, err := newWorker(p, e, tasks, c.Process.schedulersOf(e.Source))
		if err != nil {
			return nil, err
		}
		p.workers = append(p.workers, w)
	}
	return p, nil
}

// SetPaused pauses the named workers and resumes the others. The queue's name means all
// workers, unless one of them has that name. The follower of the pauses omits a name whose pause is
// limited to a worker of another process, and passes every name for a pause of all workers.
func (p *Pool) SetPaused(names []string) {
	all := slices.Contains(names, p.queue) && !slices.ContainsFunc(p.workers, func(w *worker) bool { return w.Name == p.queue })
	for _, w := range p.workers {
		w.claims.setPaused(all || slices.Contains(names, w.Name))
	}
}

func (p *Pool) ended(t *store.Task, o store.Outcome, took time.Duration) {
	if o.State == store.Published {
		p.completed.Add(1)
		p.lastSuccess.Store(new(time.Now()))
	}
	p.trackCause(t, o)
	p.cfg.Ended(p.queue, t, o, took)
}

// unreadyAfter is how long claims can fail before the pool is not ready.
const unreadyAfter = time.Second

// Health describes the pool as a relay with one destination.
func (p *Pool) Health() relay.Health {
	h := relay.Health{Running: p.running.Load()}
	d := relay.DestinationHealth{Name: p.queue, Circuit: relay.CircuitClosed.String(), Paused: len(p.workers) > 0,
		InFlight: int(p.inFlight.Load()), Delivered: p.completed.Load(), LastSuccess: -1}
	if at := p.lastSuccess.Load(); at != nil {
		d.LastSuccess = time.Since(*at)
	}
	for _, w := range p.workers {
		d.Paused = d.Paused && w.claims.paused.Load()
		if f := w.outage(); f != nil {
			d.Circuit, d.Down, d.Error = relay.CircuitOpen.String(), time.Since(f.since), "worker "+w.Name+": "+f.err.Error()
		}
		if f := w.claims.failing.Load(); f != nil && !w.claims.paused.Load() {
			h.StoreError, h.StoreHint, h.StoreFailing = f.err.Error(), outrider.Hint(f.err), time.Since(f.since)
			h.Stuck = h.Stuck || h.StoreFailing > unreadyAfter
		}
	}
	d.Failures = p.failureHealth()
	h.Destinations = []relay.DestinationHealth{d}
	return h
}
