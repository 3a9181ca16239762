// Package relay carries events from an outbox to destinations. It depends on the
// interfaces of packages store and sink, and on no driver.
//
// An application runs it in its own process:
//
//	r, err := relay.New(relay.Config{
//		Store:        st,
//		Destinations: []relay.Destination{{Name: "kafka", Sink: k, To: rules.To}},
//	})
//	...
//	err = r.Run(ctx)
//
// The relay leases lanes of keys from the store, and runs one worker goroutine for each
// lease. A worker fetches claims, commits their start, dispatches them to the sink,
// collects the results and settles them. These phases overlap: the next claim is fetched
// while one is being sent, and one commit settles a claim and starts the next.
//
// A committed event is delivered at least once, or becomes FAILED with a reason. The first
// deliveries of a key are in order. No transaction, row lock or pooled connection is held
// while a sink works. Config, Destination, Retry and Breaker describe the limits.
package relay

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
)

// Relay is one relay. Make it with New.
type Relay struct {
	cfg   Config
	log   *logger
	dests []*destination

	sequences bool // the store's records carry a Sequence; see keyOrder.exempt

	failureLog  *failureLog
	storeErrors *storeErrors

	made    time.Time
	ran     atomic.Bool
	cut     chan struct{}
	cutOnce sync.Once
	renewer renewer

	suspension suspension
	previewNow waker // wakes the previewer of the current membership, if it has one

	// Run sets these from its context. They can be nil.
	silence *idle.Silence
	follows [2]*idle.Silence // what the polls of each store.Kind follow

	fixedSafetyPoll bool // the user has chosen Config.SafetyPoll

	mu       sync.Mutex
	maintain error // of the latest maintenance, for Health

	workers    workerSet
	storeCalls sync.WaitGroup // calls of the store by workers
}

// New makes a relay, or says what is wrong with the configuration. Nothing is
// asked of the store yet.
func New(cfg Config) (*Relay, error) {
	c := cfg
	if c.Store != nil {
		c = c.withDefaults()
	}
	if err := c.validate(); err != nil {
		return nil, err
	}
	r := &Relay{
		cfg:  c,
		log:  newLogger(c.Logger),
		made: time.Now(),
		cut:  make(chan struct{}),

		previewNow: newWaker(),

		sequences: c.Store.Capabilities().Sequences,
	}
	r.failureLog = newFailureLog(r.log, r.now)
	r.storeErrors = newStoreErrors(r.log, r.now)
	r.suspension.changed = newWaker()
	r.renewer.relay = r
	r.renewer.liveTakeOver = c.Store.Capabilities().LiveTakeOver
	for _, d := range c.Destinations {
		r.dests = append(r.dests, newDestination(r, d))
	}
	return r, nil
}

// ErrRan says that Run was called twice; make a new Relay instead.
var ErrRan = errors.New("relay: Run can be called only once")

// Run joins the store and relays until ctx ends, then stops softly: nothing
// new is taken, what was begun may end within Config.SoftTimeout, what is known
// is settled, leases are given back. It returns nil after an orderly stop, an
// error if the store could not be joined, or one that tells what was left
// undone; events are not lost by that, but may be delivered again.
func (r *Relay) Run(ctx context.Context) error {
	if !r.ran.CompareAndSwap(false, true) {
		return ErrRan
	}
	return r.run(ctx)
}

// Cut ends the soft part of the stop: calls to sinks are cut off, and Run
// returns within Config.SettleTimeout. Has no effect before the end of Run's
// context, except that the stop will be that short.
func (r *Relay) Cut() { r.cutOnce.Do(func() { close(r.cut) }) }

// Wake makes the relay look for new events at once. An application calls it
// after a commit that has added some. It does not block, and may be called at
// any time from anywhere.
func (r *Relay) Wake() { r.wake("wake") }

// wake announces new events to each worker, either directly or through the previewer.
func (r *Relay) wake(source string) {
	r.wokeUp(source)
	r.previewNow.signal()
	r.workers.each(func(w *worker) {
		if !w.manager.previewer.serves(w.dest) {
			w.mailbox.announceEvents()
		}
	})
}

// Health is a snapshot of what the relay does.
func (r *Relay) Health() Health {
	h := Health{Name: r.cfg.Name}
	h.Running, h.Relays, h.Renewed = r.renewer.report()
	h.Starved = h.Running && !r.renewer.valid()
	h.RenewalLimit = r.renewer.exceededLimit()
	r.mu.Lock()
	if r.maintain != nil {
		h.MaintainError, h.MaintainHint = r.maintain.Error(), hint(r.maintain)
	}
	r.mu.Unlock()
	r.storeErrors.report(&h, r.renewer.validFor())
	for _, d := range r.dests {
		h.Destinations = append(h.Destinations, d.health())
	}
	return h
}

// now returns the monotonic time since New, and never 0. It is only for this process's timers
// and limits: due times, expiry and age use the store's clock.
func (r *Relay) now() time.Duration { return time.Since(r.made) + 1 }

// workerSet is the set of running workers.
type workerSet struct {
	mu  sync.Mutex
	all map[*worker]bool
}

func (r *workerSet) add(w *worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = map[*worker]bool{}
	}
	r.all[w] = true
}

func (r *workerSet) remove(w *worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.all, w)
}

func (r *workerSet) each(f func(*worker)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for w := range r.all {
		f(w)
	}
}

func (r *Relay) wokeUp(source string) {
	if r.cfg.Hooks.WakeUp != nil {
		r.cfg.Hooks.WakeUp(source)
	}
}
