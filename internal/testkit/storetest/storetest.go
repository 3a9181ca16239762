// Package storetest is the conformance suite of package store. A driver passes
// it to keep its place:
//
//	func TestStore(t *testing.T) { storetest.Run(t, storetest.Harness{Open: open}) }
//
// It speaks of states and outcomes alone, so streams and row stores run the
// same tests. What a driver promises in store.Capabilities is held to work,
// what it does not promise is held to be refused.
//
// No test measures time: where a driver has no clock to be set, tests wait for
// what must happen, with a limit that only a hang reaches.
package storetest

import (
	"context"
	"math"
	"runtime"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

// Harness is how the suite gets at a driver.
type Harness struct {
	// Open makes a fresh and empty outbox and ends it when the test does.
	// Needed.
	Open func(t testing.TB) *Outbox

	// OneWriter: a transaction begins when the one before has ended, so tests
	// of transactions that overlap are left out.
	OneWriter bool

	// Binary: payloads may be anything, not only JSON.
	Binary bool

	// MaxID is the highest row ID that the store supports. Default: that of int64.
	MaxID int64

	// ChangesScheduled: the store supports store.Target.Scheduled, and
	// store.ApplyParams.Scheduled if it is a store.SQLStore.
	ChangesScheduled bool

	// DistinguishesReleases: a Waiting outcome with the class "held" or "stopped" and no
	// message keeps the event's last error. If there is none, its key does not count as blocked.
	DistinguishesReleases bool

	// ReportsClaims: every claimed event is InHand, including the later events of a key that has
	// exceeded its share. After a crash, it is InHand or Interrupted until it has an outcome.
	ReportsClaims bool

	// Serial: tests run one after another.
	Serial bool

	// Short is the time given to leases and delays that a test waits for,
	// where Outbox.Advance is nil. Default: 300 ms.
	Short time.Duration
}

// Outbox is a store and the ways around it.
type Outbox struct {
	Store store.Store

	// Begin starts an application's transaction. Needed.
	Begin func(t testing.TB) Tx

	// Kill ends a session's connections as the death of its process does,
	// without Leave. Needed.
	Kill func(t testing.TB, s store.Session)

	// Expire makes the session that joined with ttl, and its leases, expire now. The TTLs of
	// sessions differ by at least an hour. It is used for a store without LiveTakeOver.
	// nil: those sessions get a short TTL, which can expire too early on a busy machine.
	Expire func(t testing.TB, ttl time.Duration)

	// Advance moves the clock by which the store decides. nil: it is real.
	Advance func(d time.Duration)

	// SetNextID sets the id of the next row. nil: the driver's ids are not
	// numbers.
	SetNextID func(t testing.TB, id int64)

	// LoseAnswer lets the next Commit or Acquire of a session take effect and
	// return an error. nil: tests of lost answers are left out.
	LoseAnswer func(t testing.TB, s store.Session)

	// MigrateOps applies the migration set migrate.Ops. nil: tests of overrides
	// are skipped.
	MigrateOps func(t testing.TB)
}

// Tx is an application's transaction.
type Tx interface {
	Add(t testing.TB, events ...outrider.Event)
	Commit(t testing.TB)
	Rollback(t testing.TB)
}

// test is one of the suite.
type test struct {
	name string
	run  func(b *bench)
}

// Run runs the suite, each test on an outbox of its own.
func Run(t *testing.T, h Harness) {
	t.Helper()
	if h.MaxID == 0 {
		h.MaxID = math.MaxInt64
	}
	if h.Short == 0 {
		h.Short = 300 * time.Millisecond
	}
	for _, group := range []struct {
		name  string
		tests []test
	}{
		{"Deliver", deliverTests},
		{"Settle", settleTests},
		{"Outcome", outcomeTests},
		{"Claim", claimTests},
		{"Lease", leaseTests},
		{"Move", moveTests},
		{"Death", deathTests},
		{"Place", placeTests},
		{"Delayed", delayedTests},
		{"Intent", intentTests},
		{"FanOut", fanOutTests},
		{"Operate", operateTests},
		{"Scheduled", scheduledTests},
		{"Retire", retireTests},
		{"Rebase", rebaseTests},
		{"Retain", retainTests},
		{"Scan", scanTests},
		{"Apply", applyTests},
		{"Concurrent", concurrentTests},
	} {
		t.Run(group.name, func(t *testing.T) {
			for _, c := range group.tests {
				t.Run(c.name, func(t *testing.T) {
					if !h.Serial {
						t.Parallel()
					}
					b := newBench(t, h)
					c.run(b)
					b.ledger.verify(t)
				})
			}
		})
	}
}

// limit is how long a test waits without progress before it fails.
const limit = time.Minute

// bench is what a test works at.
type bench struct {
	*Outbox
	t       testing.TB
	ctx     context.Context
	harness Harness
	caps    store.Capabilities
	ledger  *Ledger
	mortals int // members that joinMortal has given a TTL for Expire
}

func newBench(t testing.TB, h Harness) *bench {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*limit) // ends a store call that hangs
	t.Cleanup(cancel)
	b := &bench{Outbox: h.Open(t), t: t, ctx: ctx, harness: h}
	b.caps = b.Store.Capabilities()
	b.ledger = NewLedger()
	b.ledger.Sequences = b.caps.Sequences
	return b
}

// short is a time that a test can let pass.
func (b *bench) short() time.Duration {
	if b.Advance != nil {
		return 10 * time.Second
	}
	return b.harness.Short
}

// timed declares that the test's subject is time, if the store uses the real clock.
func (b *bench) timed(subject string) {
	b.t.Helper()
	if b.Advance == nil {
		testkit.Timed(b.t, subject)
	}
}

// pause lets a little time pass.
func (b *bench) pause() {
	if b.Advance != nil {
		b.Advance(b.short() / 10)
		runtime.Gosched()
		return
	}
	b.sleep(5 * time.Millisecond)
}

func (b *bench) sleep(d time.Duration) {
	select {
	case <-b.ctx.Done():
	case <-time.After(d):
	}
}

// until waits for what must happen.
func (b *bench) until(what string, ok func() bool) {
	b.t.Helper()
	stall := newStallTimer(b.ledger)
	for n := 0; !ok(); n++ {
		d := stall.elapsed()
		if d > limit || b.Advance != nil && n > 10_000 && d > limit/20 {
			b.t.Fatalf("it never happened: %s", what)
		}
		b.pause()
		if b.Advance == nil {
			b.sleep(min(d/4, b.short()/10)) // poll less often while nothing happens
		}
	}
}

// tx is a transaction that the ledger knows of.
type tx struct {
	Tx
	b *bench
	l *LedgerTx
}

func (b *bench) begin() *tx {
	b.t.Helper()
	l := b.ledger.Begin()
	return &tx{b.Begin(b.t), b, l}
}

func (x *tx) add(events ...outrider.Event) {
	x.b.t.Helper()
	x.l.Add(events...)
	x.Add(x.b.t, events...)
}

func (x *tx) commit() {
	x.b.t.Helper()
	x.Commit(x.b.t)
	x.l.Commit()
}

func (x *tx) rollback() {
	x.b.t.Helper()
	x.l.Rollback()
	x.Rollback(x.b.t)
}

// put enqueues events in one transaction.
func (b *bench) put(events ...outrider.Event) {
	b.t.Helper()
	x := b.begin()
	x.add(events...)
	x.commit()
}
