// Package daemon runs and supervises the services of a relay process: relays, task workers,
// capture, retention, bulk operations, monitoring and the HTTP endpoints. Package drivers opens
// their stores and sinks.
package daemon

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/sink"
)

// Options set up a Daemon.
type Options struct {
	// Config is needed.
	Config *config.Config

	// Logger gets what people should know. Needed.
	Logger *slog.Logger

	// Stdout is where log destinations without a file write to. Needed if
	// there is one.
	Stdout io.Writer

	// Version is shown by /healthz and in metrics.
	Version string

	// Next is logged when the relays are at work: what to do then. Optional.
	Next string

	// Strict makes a destination that cannot be used as its server stands an
	// error of New. By default it is a warning: the relay tries again.
	Strict bool

	// Reload replaces the daemon with one for the current configuration file. A
	// Supervisor sets it.
	Reload func(context.Context) error

	// AuthenticatePrivate enables Daemon.PrivateAdmin, and identifies its callers.
	AuthenticatePrivate func(*http.Request) (access.Principal, bool)

	// StopWorkers is worker.Config.Stop. Optional.
	StopWorkers <-chan struct{}

	// InterruptHandlers is worker.Config.Interrupt. Optional.
	InterruptHandlers func() bool

	// Parent, if set, is the application of an embedded child. While it does not respond, the relays that
	// serve its listeners leave their keys to other instances.
	Parent Parent

	// AwaitAddresses lets the daemon start although another process has its listen or admin.listen
	// address, as when several processes of a web server share one file. It takes the address once it is free.
	AwaitAddresses bool

	endpoints *endpoints      // shared with the previous daemon
	process   *worker.Process // likewise
}

// Daemon is a relay process: a relay per source, and the HTTP endpoint.
type Daemon struct {
	log      *slog.Logger
	version  string
	next     string
	redact   func(string) string
	address  string
	sources  []*source
	monitors []*monitor
	captures []*captureService
	cleanups cleanups
	silences silences
	// retention has a service for each table with a retention period.
	retention []*retentionService
	// operations has a function for each source that runs its bulk operations.
	operations []func(context.Context)
	// announced: it was said that the relays are at work.
	announced atomic.Bool

	// converted receives a value when a source's outbox has been converted to the stream layout.
	// A Supervisor then replaces the daemon, so that all of its services open the new layout.
	converted chan struct{}
	options   Options

	// retired is set if the process continues without this daemon. Its task handlers then finish, so it
	// closes everything else before them, and then closes released. workerCleanups are for what they need.
	retired        atomic.Bool
	released       chan struct{}
	workerCleanups cleanups
	workersEnded   chan struct{}

	certificates *certificates
	endpoints    *endpoints
	activations  []func()
	consoleURL   string
	console      http.Handler
	privateAdmin http.Handler
	health       http.Handler
}

// closeTimeout bounds the clean-ups, over the relays' own budgets.
const closeTimeout = 10 * time.Second

// New opens stores, sinks and the endpoint, and looks at all of them. What it
// has opened is closed again if it fails. Errors carry a hint.
//
// A source that cannot be opened is an error if no other one can: else Run tries
// again.
func New(ctx context.Context, o Options) (_ *Daemon, err error) {
	if err := checkBeforeStart(ctx, o); err != nil {
		return nil, err
	}
	o.Config = drivers.SharePools(o.Config) // a reload has new pools, so it does not wait for the limit
	d := &Daemon{log: maskedLog(o.Config, o.Logger), version: o.Version, next: o.Next, redact: o.Config.Redact,
		converted: make(chan struct{}), released: make(chan struct{}), workersEnded: make(chan struct{}),
		options: o, silences: newSilences(o.Config)}
	if d.endpoints = o.endpoints; d.endpoints == nil {
		d.endpoints = newEndpoints()
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Close(ctx))
		}
	}()
	if err := d.openSources(ctx, o.Config, o.Parent); err != nil {
		return nil, err
	}
	sinks, err := d.openSinks(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := d.openWorkers(ctx, o, sinks); err != nil {
		return nil, err
	}
	if err := d.traceSinks(ctx, o.Config, sinks); err != nil {
		return nil, err
	}
	registry := newRegistry(o.Config, o.Version)
	d.certificates = newCertificates(o.Config.TLSBlocks(), d.log)
	if err := registry.Register(d.certificates); err != nil {
		return nil, err
	}
	for _, s := range d.sources {
		if err := d.connect(s, o.Config, sinks, registry); err != nil {
			return nil, err
		}
	}
	if err := d.addInboxes(ctx, o.Config, registry); err != nil {
		return nil, err
	}
	d.health = d.handler(registry.Handler())
	if o.Config.Listen != config.Off {
		if err := d.listen(ctx, o.Config.Listen); err != nil {
			return nil, err
		}
	}
	if err := d.serveAdmin(ctx, o); err != nil {
		return nil, err
	}
	if err := d.addPrivateAdmin(ctx, o); err != nil {
		return nil, err
	}
	return d, nil
}

// openSources opens the sources side by side. It is an error if none can be.
func (d *Daemon) openSources(ctx context.Context, c *config.Config, parent Parent) error {
	tables := c.WithTaskTables(c.Sources...)
	errs := make([]error, len(tables))
	var wg sync.WaitGroup
	for i, conf := range tables {
		s := &source{conf: conf, log: d.log.With("source", conf.Label()), settings: c.DeliverySettings(conf), maxAttempts: c.MaxAttemptsOf(conf)}
		if callsParent(c, conf) {
			s.parent = parent
		}
		d.sources = append(d.sources, s)
		if conf.IsTasks() {
			d.workerCleanups.add("source "+conf.Name, s.close)
		} else {
			s.destinations, s.listeners = c.DestinationsOf(conf.Name), c.ListenersOf(conf)
			d.cleanups.add("source "+conf.Name, s.close)
		}
		wg.Go(func() { errs[i] = s.open(ctx) })
	}
	wg.Wait()
	if ctx.Err() != nil { // no wonder
		return ctx.Err()
	}
	if len(errs) == 0 || slices.Contains(errs, nil) {
		return nil
	}
	for i, err := range errs[1:] {
		d.sources[i+1].log.Error("source failed to start", "error", err, "hint", outrider.Hint(err))
	}
	return errs[0]
}

// connect says how a source is relayed, and where to: sinks are those of all
// destinations.
func (d *Daemon) connect(s *source, c *config.Config, sinks map[string]sink.Sink, registry driverkit.Registry) error {
	s.engine = relayConfig(c.Relay, s.log)
	for _, dest := range c.Destinations {
		if dest.Source == s.conf.Name && !s.conf.IsTasks() {
			s.engine.Destinations = append(s.engine.Destinations, relayDestination(dest, sinks))
		}
	}
	var err error
	if s.metrics, err = registry.Relay(s.conf.Label(), c.Metrics.EventTypes); err != nil {
		return err
	}
	s.engine.Hooks = s.metrics.Hooks()
	claimed := s.engine.Hooks.Claim
	s.engine.Hooks.Claim = func(destination string, events int, took time.Duration) {
		d.announce() // before the first event is sent
		claimed(destination, events, took)
	}
	if collectsDatabaseMetrics(c) {
		s.gauges = newDatabaseGauges(s.conf.Label(), s.openFigures, c.Metrics, s.log)
		if err := registry.Register(s.gauges); err != nil {
			return err
		}
	}
	if err := d.addMonitor(s, c, registry); err != nil {
		return err
	}
	if err := s.addValidation(c, registry); err != nil {
		return err
	}
	if err := d.addCapture(s, c, registry); err != nil {
		return err
	}
	if !s.conf.Secondary() { // these cover both tables of a source
		d.operations = append(d.operations, func(ctx context.Context) { RunOperations(idle.With(ctx, d.silences[s.conf.Name]), c, s.conf, s.log) })
		if err := d.addRetention(s, c, registry); err != nil {
			return err
		}
	}
	if s.conf.IsTasks() {
		return s.connectWorkers(c, sinks, registry)
	}
	if s.store == nil {
		return nil
	}
	return s.prepare()
}

// Run relays until ctx ends, then stops softly and closes everything. It ends
// early with an error if none of the sources can be served. Call it once.
func (d *Daemon) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	errs := make([]error, len(d.sources))
	var running, working sync.WaitGroup
	for i, s := range d.sources {
		ctx := idle.Fix(idle.With(ctx, d.silences[s.conf.Name]), d.options.Config.FixedPolls()...)
		if s.gauges != nil {
			running.Go(func() { s.gauges.run(connpool.As(ctx, connpool.Background)) })
		}
		if s.conf.IsMySQLOutbox() {
			running.Go(func() { s.watchLayout(ctx, d.converted) })
		}
		group := &running
		if s.conf.IsTasks() {
			group = &working
		}
		group.Go(func() {
			if errs[i] = s.run(ctx, d.idle); errs[i] != nil {
				stop()
			}
		})
	}
	go func() {
		working.Wait()
		close(d.workersEnded)
	}()
	for _, run := range d.operations {
		running.Go(func() { run(ctx) })
	}
	for _, c := range d.captures {
		running.Go(func() { c.run(ctx) })
	}
	for _, m := range d.monitors {
		running.Go(func() { m.run(idle.With(ctx, d.silences[m.source.conf.Name])) })
	}
	for _, r := range d.retention {
		running.Go(func() { r.run(ctx) })
	}
	for _, src := range d.options.Config.Sources {
		running.Go(func() { d.warnOfUnreadEvents(ctx, src) })
	}
	running.Go(func() { d.certificates.run(ctx) })
	running.Go(func() { d.watch(ctx) })
	running.Wait()
	var releaseErr error
	if d.retired.Load() {
		releaseErr = closeAll(ctx, &d.cleanups)
	}
	close(d.released)
	<-d.workersEnded
	return errors.Join(errors.Join(errs...), releaseErr, d.Close(ctx))
}

// WorkersEnded returns a channel that is closed when Run has stopped the workers, which can be before its relays.
func (d *Daemon) WorkersEnded() <-chan struct{} { return d.workersEnded }

// idle reports whether none of the sources can be served.
func (d *Daemon) idle() bool {
	return !slices.ContainsFunc(d.sources, func(s *source) bool {
		_, failure := s.stands()
		return failure == nil
	})
}

// watchEvery is how often it is looked whether the relays have joined.
const watchEvery = 10 * time.Millisecond

// watch looks until the relays are at work. Those that have nothing to read are
// seen by nothing else.
func (d *Daemon) watch(ctx context.Context) {
	for !d.announce() && ctxtime.Sleep(ctx, watchEvery) {
	}
}

// announce says once that the relays are at work, when they are: joining may
// fail, as in a database that was restored. Sources that cannot be served are
// not waited for.
func (d *Daemon) announce() bool {
	if d.announced.Load() {
		return true
	}
	joined := 0
	for _, s := range d.sources {
		h, failure := s.stands()
		if !h.Running && failure == nil {
			return false
		}
		if h.Running {
			joined++
		}
	}
	if joined == 0 && len(d.sources) > 0 {
		return false
	}
	if d.announced.CompareAndSwap(false, true) {
		d.log.Info("relaying", "version", d.version, "address", d.address, "sources", joined, "next", d.next)
	}
	return true
}

// Cut ends the soft part of the stop at once.
func (d *Daemon) Cut() {
	for _, s := range d.sources {
		if r := s.relay.Load(); r != nil {
			r.Cut()
		}
		if p := s.workers.pool.Load(); p != nil {
			p.Cut()
		}
	}
}

// Close undoes New, even if ctx has ended. Run calls it before it returns.
func (d *Daemon) Close(ctx context.Context) error {
	return closeAll(ctx, &d.cleanups, &d.workerCleanups)
}

func closeAll(ctx context.Context, lists ...*cleanups) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	for _, list := range lists {
		err = errors.Join(err, list.run(ctx))
	}
	return err
}

// checkBeforeStart logs the warnings, unless the configuration is refused.
func checkBeforeStart(ctx context.Context, o Options) error {
	warnings, err := drivers.Check(ctx, o.Config, config.ToRun)
	if err != nil {
		return err
	}
	for _, w := range warnings {
		o.Logger.Warn("check the configuration", "code", w.Code, "warning", w.Finding(), "hint", w.Fix)
	}
	for _, src := range o.Config.Sources {
		// Opening the source reports an unavailable database.
		if f, _ := drivers.UnusedCopies(ctx, o.Config, src); f.Code != "" {
			o.Logger.Warn("check the configuration", "code", f.Code, "warning", f.Message, "hint", f.Fix)
		}
	}
	return nil
}
