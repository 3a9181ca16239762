// Package demo shows the whole on one machine, without a server: a shop that
// places orders in SQLite, a relay in a process of its own, and an HTTP receiver
// that compares what it gets with what was committed. The relay can be killed and
// the receiver stopped while it runs.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/migrate"
)

// Config sets up a demonstration.
type Config struct {
	// Command makes a command that runs this program, killed at the end of
	// ctx. Needed.
	Command func(ctx context.Context, args ...string) *exec.Cmd

	// Out takes the board; Live says that it is a terminal that takes control
	// sequences.
	Out  io.Writer
	Live bool
	// Height is how many lines the terminal has now; nil or 0: enough.
	Height func() int

	// Keys are the keys that are pressed. nil: none.
	Keys <-chan byte

	// Rate is orders per second. 0: 100.
	Rate int

	// For is how long the shop is open. 0: until q is pressed or ctx ends.
	For time.Duration

	// Script is what happens, and when.
	Script []Step

	// Drain is how long the rest may take to arrive, after the shop has
	// closed. 0: 60 s.
	Drain time.Duration

	// Version is the program version that the console shows.
	Version string
}

// demo is a running demonstration.
type demo struct {
	Config
	board    *board
	ledger   *ledger
	shop     *shop
	receiver *receiver
	relay    *relay
	billing  *billing
	service  *drivers.Service
	database string
	dir      string
	stops    int
	left     bool // a person did not wait for the end
	poison   chan struct{}
	phase    string
	began    time.Time
}

// resolveAfter is for how long a blocked key is left for people to see.
const resolveAfter = 1500 * time.Millisecond

// Run runs the demonstration and reports how it ended. The error says that it
// could not be run, not that something was lost.
func Run(ctx context.Context, c Config) (Report, error) {
	if c.Rate == 0 {
		c.Rate = 100
	}
	if c.Drain == 0 {
		c.Drain = time.Minute
	}
	if err := checkScript(c.For, c.Script); err != nil {
		return Report{}, err
	}
	dir, err := os.MkdirTemp("", "outrider-demo-")
	if err != nil {
		return Report{}, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a folder for temporary files
	d := &demo{
		Config: c, dir: dir, database: filepath.Join(dir, "shop.db"), ledger: newLedger(),
		board: &board{out: c.Out, live: c.Live, height: c.Height, begun: time.Now()}, poison: make(chan struct{}, 16),
		began: time.Now(),
	}
	return d.run(ctx)
}

func (d *demo) run(ctx context.Context) (Report, error) {
	// What carries events goes on when the shop has closed.
	carry, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	d.receiver, d.billing = newReceiver(d.ledger), newBilling()
	if err := d.receiver.start(ctx); err != nil {
		return Report{}, fmt.Errorf("receiver: %w", err)
	}
	defer d.receiver.stop()
	closeShop, err := d.openShop(ctx)
	if err != nil {
		return Report{}, err
	}
	defer closeShop()
	if err := d.billing.start(ctx); err != nil {
		return Report{}, fmt.Errorf("billing: %w", err)
	}
	defer d.billing.stop()
	if d.relay, err = newRelay(d.dir, d.configuration(keepPublished), d.Command, d.board.say); err != nil {
		return Report{}, err
	}
	if err := d.relay.start(); err != nil { //nolint:contextcheck // the relay is stopped by its input, not killed
		return Report{}, fmt.Errorf("relay: %w", err)
	}
	defer d.relay.stop()
	d.board.open()
	defer d.board.close()
	d.sayHowItEnds()
	stopConsole, err := d.startConsole(carry)
	if err != nil {
		return Report{}, fmt.Errorf("console: %w", err)
	}
	defer stopConsole()
	if err := d.open(ctx); err != nil {
		return d.report(), err
	}
	d.drain(ctx)
	return d.report(), nil
}

// openShop makes the database with the outbox and the shop's own tables.
func (d *demo) openShop(ctx context.Context) (func(), error) {
	cfg, err := alldrivers.Link(config.Adhoc("sqlite:"+d.database, "")) //nolint:contextcheck // a port is looked up in a file, if at all
	if err != nil {
		return nil, err
	}
	db, dialect, err := drivers.OpenDB(cfg.Sources[0])
	if err != nil {
		return nil, err
	}
	// SQLite has one writer anyway.
	db.SetMaxOpenConns(1)
	closeShop := func() { _ = db.Close() }
	for _, set := range []migrate.Set{migrate.Stream, migrate.Tasks, migrate.Ops} {
		if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: dialect, Set: set}); err != nil {
			closeShop()
			return nil, fmt.Errorf("shop: %w", err)
		}
	}
	if d.shop, err = newShop(ctx, db, d.ledger); err != nil {
		closeShop()
		return nil, fmt.Errorf("shop: %w", err)
	}
	return closeShop, nil
}

// sayHowItEnds: without a terminal there is no q.
func (d *demo) sayHowItEnds() {
	if d.Keys == nil && d.For == 0 {
		d.board.say("no terminal is attached; stop the demo with SIGINT or SIGTERM, or limit its duration with --for")
	}
}

// open runs the shop until its time is over, and what happens meanwhile.
func (d *demo) open(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	failed := make(chan error, 1)
	sold := make(chan struct{})
	go func() { failed <- d.sell(ctx); close(sold) }()
	defer func() { stop(); <-sold }()
	resolved := make(chan struct{})
	go func() { d.resolve(ctx); close(resolved) }()
	defer func() { stop(); <-resolved }()

	d.phase = "open"
	var over <-chan time.Time
	if d.For > 0 {
		over = time.After(d.For)
	}
	redraw := time.NewTicker(d.every())
	defer redraw.Stop()
	script := d.Script
	for {
		var step, end <-chan time.Time
		if len(script) > 0 {
			step = time.After(time.Until(d.board.begun.Add(script[0].At)))
		} else {
			end = over // not before the script's own end, however late that is
		}
		select {
		case <-ctx.Done():
			return nil
		case <-end:
			return nil
		case err := <-failed:
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("shop: %w", err)
		case <-step:
			d.do(ctx, script[0].Action)
			script = script[1:]
		case k := <-d.Keys:
			if d.key(ctx, k) {
				return nil
			}
		case <-redraw.C:
			d.show()
		}
	}
}

// every is how often the board is shown.
func (d *demo) every() time.Duration {
	if d.Live {
		return 100 * time.Millisecond
	}
	return time.Second
}

// sell places orders at the rate.
func (d *demo) sell(ctx context.Context) error {
	tick := time.NewTicker(time.Second / time.Duration(d.Rate))
	defer tick.Stop()
	for {
		poison := false
		select {
		case <-ctx.Done():
			return nil
		case <-d.poison:
			poison = true
		case <-tick.C:
		}
		// An order that was begun is finished: the ledger has it.
		if err := d.shop.place(context.WithoutCancel(ctx), poison); err != nil {
			return err
		}
	}
}

// key does what a key stands for, and reports whether that is to quit.
func (d *demo) key(ctx context.Context, k byte) bool {
	const ctrlC, ctrlD = 3, 4
	switch k {
	case 'q', ctrlC, ctrlD:
		return true
	case 'k':
		d.do(ctx, Kill)
	case 'b':
		if d.receiver.up() {
			d.do(ctx, StopReceiver)
		} else {
			d.do(ctx, StartReceiver)
		}
	case 'p':
		d.do(ctx, Poison)
	case 's':
		if d.receiver.slow.Load() {
			d.do(ctx, Fast)
		} else {
			d.do(ctx, Slow)
		}
	}
	return false
}

func (d *demo) do(ctx context.Context, a Action) {
	switch a {
	case Kill:
		d.relay.kill()
	case StopReceiver:
		if d.receiver.up() {
			d.stops++
			d.board.say("the receiver is stopped; events wait in the outbox without using up retry attempts")
			d.receiver.stop()
		}
	case StartReceiver:
		if !d.receiver.up() {
			if err := d.receiver.start(ctx); err != nil {
				d.board.say("the receiver cannot be started: %v", err)
				return
			}
			d.board.say("the receiver is running again")
		}
	case Poison:
		select {
		case d.poison <- struct{}{}:
			d.board.say("enqueueing a poison message: it exceeds the receiver's limit of %d KiB", maxPayload>>10)
		default: // plenty of it already
		}
	case Slow:
		d.receiver.slow.Store(true)
		d.board.say("the receiver is slow; each response takes %v", 2*slowDelay)
	case Fast:
		d.receiver.slow.Store(false)
		d.board.say("the receiver is fast again")
	}
}

func (d *demo) report() Report {
	r := d.ledger.report()
	r.Outages, r.Left = d.stops, d.left
	if first := d.ledger.firstDelivery(); !first.IsZero() {
		r.First = max(1, first.Sub(d.began))
	}
	if d.relay != nil {
		r.Kills = d.relay.killed()
	}
	return r
}

func (d *demo) show() {
	d.board.show(situation{
		Report: d.report(), relay: d.relay.pid(), receiver: d.receiver.up(), slow: d.receiver.slow.Load(),
		rate: d.Rate, phase: d.phase,
	})
}

// drain lets what is committed arrive: whatever was broken is mended first.
func (d *demo) drain(ctx context.Context) {
	d.phase = "closed; delivering the remaining events"
	// A person who pressed Ctrl-C still sees the end of it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.Drain)
	defer cancel()
	d.do(ctx, StartReceiver)
	if d.receiver.slow.Load() {
		d.do(ctx, Fast)
	}
	d.board.say("the shop is closed; %s left to deliver", counted(d.report().Waiting))
	d.resumeReceiver(ctx)
	resolved := make(chan struct{})
	go func() { d.resolve(ctx); close(resolved) }()
	defer func() { cancel(); <-resolved }()
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	redraw := time.NewTicker(d.every())
	defer redraw.Stop()
	for d.report().Waiting > 0 {
		select {
		case <-ctx.Done():
			d.board.say("%s not delivered within %v", counted(d.report().Waiting), d.Drain)
			return
		case k := <-d.Keys:
			if d.key(ctx, k) {
				d.left = true
				return
			}
		case <-look.C:
		case <-redraw.C:
			d.show()
		}
	}
	d.show()
}

// errLost says that a promise was broken.
var errLost = errors.New("delivery guarantee violated")

// firstWithin is far more than the first event takes on any machine.
const firstWithin = 30 * time.Second

// Verdict is nil if nothing was lost, out of order or sent though rolled back,
// and the first event came in time, where nothing was killed or stopped.
func (r Report) Verdict() error {
	if r.Lost+r.Waiting+r.Breaks+r.Ghosts > 0 {
		return fmt.Errorf("%w: %d lost, %d not delivered in time, %d out of order, %d sent after rollback",
			errLost, r.Lost, r.Waiting, r.Breaks, r.Ghosts)
	}
	if r.First > firstWithin && r.Kills+r.Outages == 0 {
		return fmt.Errorf("the first event was delivered %.1f s after the start; the limit is %.0f s", r.First.Seconds(), firstWithin.Seconds())
	}
	return nil
}

// counted is so many events, in words.
func counted(n int) string {
	if n == 1 {
		return "1 event"
	}
	return fmt.Sprintf("%d events", n)
}
