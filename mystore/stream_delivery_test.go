package mystore_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

// leaseOwner is a session that owns all lanes of the destination main. Events are named by their
// type, whose first letter is their key.
type leaseOwner struct {
	t       *testing.T
	db      *testDB
	stream  *mystore.Stream
	session store.Session
	lease   store.Lease
}

func onEachStream(t *testing.T, test func(t *testing.T, db *testDB)) {
	t.Helper()
	for _, s := range testkit.Variants(t, servers...) {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			test(t, s.streamOutbox(t))
		})
	}
}

func (db *testDB) own(t *testing.T, s *mystore.Stream) *leaseOwner {
	t.Helper()
	o := &leaseOwner{t: t, db: db, stream: s}
	var err error
	o.session, err = s.Join(t.Context(), store.JoinParams{
		Relay: "r", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}},
	})
	o.check(err)
	t.Cleanup(o.session.(faultySession).Kill)
	leases, err := o.session.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	if err != nil || len(leases) != 1 {
		t.Fatalf("acquired %v, %v", leases, err)
	}
	o.lease = leases[0]
	return o
}

// successor lets the lease expire, and takes it over in a store that has read nothing yet.
func (o *leaseOwner) successor() *leaseOwner {
	o.t.Helper()
	o.db.exec(o.t, `update outbox_stream_leases set expires_at = 0`)
	return o.db.own(o.t, o.db.openStream(o.t, mystore.Config{}))
}

func (o *leaseOwner) check(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// begin inserts events in a transaction that stays open.
func (o *leaseOwner) begin(names ...string) *sql.Tx {
	o.t.Helper()
	tx, err := o.db.BeginTx(o.t.Context(), nil)
	o.check(err)
	for _, name := range names {
		_, err := tx.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('t', ?, ?, '{}')`, name[:1], name)
		o.check(err)
	}
	return tx
}

func (o *leaseOwner) insert(names ...string) {
	o.t.Helper()
	o.check(o.begin(names...).Commit())
}

func (o *leaseOwner) claim(kind store.Kind) *store.Claim {
	o.t.Helper()
	c, err := o.session.Claim(o.t.Context(), store.ClaimParams{Lease: o.lease, Kind: kind, MaxRecords: 50, MaxBytes: 1 << 20})
	o.check(err)
	if len(c.Records) > 0 {
		o.check(o.session.Commit(o.t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{c}}))
	}
	return c
}

// expect starts a claim, which must have the named events.
func (o *leaseOwner) expect(kind store.Kind, want string) *store.Claim {
	o.t.Helper()
	c := o.claim(kind)
	var names []string
	for _, r := range c.Records {
		names = append(names, r.Type)
	}
	if got := strings.Join(names, " "); got != want {
		o.t.Fatalf("claimed %q, want %q", got, want)
	}
	return c
}

// settlement gives the first records of a claim the listed states, and publishes the others.
func (o *leaseOwner) settlement(c *store.Claim, states ...store.State) store.CommitParams {
	outcomes := make([]store.Outcome, len(c.Records))
	for i := range outcomes {
		if outcomes[i].State = store.Published; i < len(states) {
			outcomes[i].State = states[i]
		}
		if s := outcomes[i].State; s == store.Waiting || s == store.Failed {
			outcomes[i].Attempts, outcomes[i].Class, outcomes[i].Message = 1, "other", "refused"
		}
	}
	return store.CommitParams{Lease: o.lease, Settle: []store.Settlement{{Claim: c, Outcomes: outcomes}}}
}

func (o *leaseOwner) settle(c *store.Claim, states ...store.State) {
	o.t.Helper()
	o.check(o.session.Commit(o.t.Context(), o.settlement(c, states...)))
}

func (o *leaseOwner) expectNothing() {
	o.t.Helper()
	o.expect(store.Fresh, "")
	o.expect(store.Due, "")
}

func TestBlockedKeyDrainsLateCommitsInPositionOrder(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		o := db.own(t, db.openStream(t, mystore.Config{}))
		third, fifth := o.begin("a3"), o.begin("a5")
		o.insert("a1", "a2", "b1")
		o.settle(o.expect(store.Fresh, "a1 a2 b1"), store.Waiting, store.Pending)
		o.check(third.Commit())
		o.insert("a4", "b2")
		o.settle(o.expect(store.Fresh, "b2"))

		// a5 is committed, but has no position while the key is drained past its row ID.
		o.check(fifth.Commit())
		drained := o.expect(store.Due, "a1 a2 a3 a4")
		o.settle(drained)
		last := o.expect(store.Fresh, "a5")
		o.settle(last)
		o.expectNothing()

		previous := ""
		for _, r := range append(drained.Records, last.Records...) {
			if r.Sequence.String() <= previous {
				t.Errorf("the sequence of %s is %s, after %s", r.Type, r.Sequence, previous)
			}
			previous = r.Sequence.String()
		}
	})
}

func TestSkippedLateHeadDoesNotRepeatItsPredecessors(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		o := db.own(t, db.openStream(t, mystore.Config{}))
		for _, takeOver := range []bool{false, true} {
			late := o.begin("a2", "a3")
			o.insert("a1")
			o.settle(o.expect(store.Fresh, "a1"))
			o.check(late.Commit())
			o.insert("a4")
			c := o.expect(store.Fresh, "a2 a3 a4")
			o.settle(c, store.Failed, store.Pending, store.Pending)
			if takeOver {
				o = o.successor()
			}
			o.expectNothing()
			if n, err := o.stream.Skip(t.Context(), store.Target{ID: c.Records[0].Row}); n != 1 {
				t.Fatalf("skipped %d events: %v", n, err)
			}
			o.settle(o.expect(store.Due, "a3 a4"))
			o.expectNothing()
		}
	})
}

func TestCrashRepeatsThePageWithoutLaterCommits(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		crashed := db.own(t, db.openStream(t, mystore.Config{}))
		beforeCrash := crashed.begin("a2")
		crashed.insert("a1")
		crashed.settle(crashed.expect(store.Fresh, "a1"))
		afterCrash := crashed.begin("a4") // its row ID is inside the page
		crashed.check(beforeCrash.Commit())
		crashed.insert("a3")
		inFlight := crashed.expect(store.Fresh, "a2 a3")
		crashed.check(afterCrash.Commit())

		o := crashed.successor()
		for _, sent := range inFlight.Records {
			c := o.expect(store.Fresh, sent.Type)
			if r := c.Records[0]; !c.Redelivery || r.Sequence != sent.Sequence || r.ID != sent.ID {
				t.Errorf("%s was sent as %s with %v, then as %s with %v; redelivery: %t", r.Type, sent.ID, sent.Sequence, r.ID, r.Sequence, c.Redelivery)
			}
			o.settle(c)
		}
		c := o.expect(store.Fresh, "a4")
		if c.Redelivery {
			t.Error("an event that was never sent counts as redelivered")
		}
		o.settle(c)
		o.expectNothing()
		if err := crashed.session.Commit(t.Context(), crashed.settlement(inFlight)); !errors.Is(err, store.ErrFenced) {
			t.Errorf("the previous owner's commit returned %v", err)
		}
	})
}

// openThroughProxy opens a stream whose connections pass through a proxy.
func (db *testDB) openThroughProxy(t *testing.T) (*mystore.Stream, *faults.Proxy) {
	t.Helper()
	u, err := url.Parse(db.dsn)
	if err != nil {
		t.Fatal(err)
	}
	proxy := faults.NewProxy(t, u.Host)
	u.Host = proxy.Addr()
	faults.Plaintext(u)
	return (&testDB{dsn: u.String()}).openStream(t, mystore.Config{}), proxy
}

func TestStreamResolvesLostCommitResponse(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		s, proxy := db.openThroughProxy(t)
		o := db.own(t, s)
		o.insert("a1", "a2")
		settlement := o.settlement(o.expect(store.Fresh, "a1 a2"), store.Published, store.Waiting)
		proxy.LoseAnswer(func(request []byte) bool { return bytes.Contains(request, []byte("outbox_stream_journal")) })
		if err := o.session.Commit(t.Context(), settlement); err == nil {
			t.Fatal("a commit without a response succeeded")
		}
		o.check(o.session.Commit(t.Context(), settlement))
		var entries int
		o.check(db.QueryRow(`select count(*) from outbox_stream_journal`).Scan(&entries))
		if entries != 1 {
			t.Errorf("the settlement was recorded %d times", entries)
		}
		o.settle(o.expect(store.Due, "a2"))
		o.expectNothing()
	})
}

func TestStreamCommitTakesOneRoundTrip(t *testing.T) {
	testkit.Timed(t, "exact round trips, to which the liveness probe adds after two seconds of silence")
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		s, proxy := db.openThroughProxy(t)
		o := db.own(t, s)
		o.insert("a1", "b1", "c1")
		c := o.expect(store.Fresh, "a1 b1 c1")
		before := proxy.RoundTrips()
		o.settle(c, store.Failed, store.Failed)
		o.expect(store.Due, "")
		if n := proxy.RoundTrips() - before; n != 2 {
			t.Errorf("a commit and an empty Due claim took %d round trips", n)
		}
	})
}

func TestStreamDestinationsDivideTheClaimLimit(t *testing.T) {
	t.Parallel()
	db := servers[0].streamOutbox(t)
	db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type) values `+strings.Repeat(`, ('t', '', 'T')`, 2600)[2:])
	o := &leaseOwner{t: t}
	session, err := db.openStream(t, mystore.Config{}).Join(t.Context(), store.JoinParams{
		Relay: "r", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}, {Name: "other"}},
	})
	o.check(err)
	t.Cleanup(session.(faultySession).Kill)
	leases, err := session.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	o.check(err)
	for limit, want := range map[int]int{5000: 2500, 3000: 2000, 100: 100} {
		c, err := session.Claim(t.Context(), store.ClaimParams{Lease: leases[0], Kind: store.Fresh, MaxRecords: limit, MaxBytes: 1 << 24})
		o.check(err)
		if len(c.Records) != want || !c.More {
			t.Errorf("a limit of %d gave %d records, want %d; more: %t", limit, len(c.Records), want, c.More)
		}
		session.Forget(c)
	}
}

// Under a steady load, the leases copy events from the watcher's poll instead of reading them.
func TestWatchedStreamKeepsOrderAndContent(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		const rounds = 32
		// With a long busy interval, this arrival rate counts as steady.
		s := db.openStream(t, mystore.Config{BusyPoll: 20 * time.Millisecond, IdlePoll: 200 * time.Millisecond})
		o := db.own(t, s)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		notified := make(chan struct{}, 1)
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer cancel()
		watcher.Go(func() {
			_ = s.Watch(ctx, func() {
				select {
				case notified <- struct{}{}:
				default:
				}
			})
		})
		var last outrider.Record
		receive := func(want ...string) {
			for len(want) > 0 {
				select {
				case <-notified:
				case <-ctx.Done():
					t.Fatalf("no notification for %v", want)
				}
				c := o.claim(store.Fresh)
				for _, r := range c.Records {
					if len(want) == 0 || r.Type != want[0] || string(r.Payload) != "{}" {
						t.Fatalf("claimed %s with %q, want %v", r.Type, r.Payload, want)
					}
					want, last = want[1:], r
				}
				if len(c.Records) > 0 {
					o.settle(c)
				}
			}
		}
		for round := range rounds {
			var late *sql.Tx
			if round%5 == 4 {
				late = o.begin("alate")
			}
			names := make([]string, 20)
			for i := range names {
				names[i] = fmt.Sprint("a", i)
			}
			o.insert(names...)
			receive(names...)
			if late != nil {
				o.check(late.Commit())
				o.insert("anext")
				receive("alate", "anext")
			}
		}
		if details, err := s.Show(ctx, last.ID); err != nil || len(details) != 1 || details[0].Record.Row != last.Row {
			t.Errorf("the derived ID of row %s names %v: %v", last.Row, details, err)
		}
		o.expectNothing()
	})
}

func TestStreamOperatorActionLocksTheLeases(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		o := db.own(t, db.openStream(t, mystore.Config{}))
		o.insert("a1")
		o.settle(o.expect(store.Fresh, "a1"), store.Failed)
		var lockErr error
		_, err := o.stream.Apply(t.Context(), store.ApplyParams{Action: store.Discard, Destination: "main", Rows: []string{"1"}},
			func(context.Context, outrider.Execer, []string) error {
				o.insert("b1") // the application does not wait
				_, lockErr = db.Exec(`select lease from outbox_stream_leases for update nowait`)
				return nil
			})
		o.check(err)
		if lockErr == nil || !strings.Contains(strings.ToLower(lockErr.Error()), "lock") {
			t.Errorf("locking a lease during the action returned %v", lockErr)
		}
	})
}

// MySQL hides a table from a user without privileges on it, just as if it did not exist.
func TestStreamFailsEventWithHiddenOverride(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		db.migrate(t, migrate.Ops)
		o := db.own(t, db.openStream(t, mystore.Config{}))
		o.insert("a1", "b1")
		o.settle(o.expect(store.Fresh, "a1 b1"), store.Failed, store.Failed)
		_, err := o.stream.Apply(t.Context(), store.ApplyParams{
			Action: store.Redrive, Destination: "main", Rows: []string{"1", "2"}, Overrides: map[string]store.Override{"1": {Payload: []byte(`"edited"`)}},
		}, nil)
		o.check(err)
		db.exec(t, `rename table outbox_overrides to hidden`)
		o.settle(o.expect(store.Due, "b1"))
		details, err := o.stream.Show(t.Context(), "1")
		o.check(err)
		if e := details[0].Entries[0]; e.State != store.Failed || !strings.Contains(e.Message, "outbox_overrides") {
			t.Errorf("the edited event is %v: %s", e.State, e.Message)
		}
	})
}

// The statements of a delivery cycle read neither the history nor the backlog, whether or not the
// server has statistics.
func TestStreamDeliveryCost(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, db *testDB) {
		db.migrate(t, migrate.Positions)
		const many = 5000
		fill := func(key string) {
			db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values `+
				strings.Repeat(fmt.Sprintf(`, ('t', '%s', 'old', '{}')`, key), many)[2:])
		}
		fill("a")
		o := db.own(t, db.openStream(t, mystore.Config{MaxConns: 2}))
		db.exec(t, `update outbox_stream_leases set base = ? << 16`, many)
		db.exec(t, `
			insert into outbox_stream_exceptions (destination, id, position, lane, event_key, event_id, event_type, state, due_at, created_at)
			select 'main', id, id << 16, 0, '', '', 'old', if(id % 2, 'FAILED', 'SCHEDULED'), if(id % 2, 1, 1 << 62), 1 from outbox_events`)
		db.exec(t, `
			insert into outbox_stream_held_keys (destination, key_hash, event_key, lane, head, head_position, at)
			select 'main', unhex(sha2(id, 256)), id, 0, id, id << 16, 0 from outbox_events where id % 2`)
		db.exec(t, `update outbox_stream_leases set expires_at = 0`)
		o = db.own(t, o.stream)
		late := o.begin("a0")
		o.insert("b0")
		o.settle(o.expect(store.Fresh, "b0"))
		o.check(late.Commit())
		fill("a")

		for range 2 {
			read := mystore.StreamRowsRead(t, o.stream, func() {
				c := o.claim(store.Fresh)
				states := make([]store.State, len(c.Records))
				for i := range states {
					states[i] = store.Pending
				}
				states[0] = store.Waiting
				o.settle(c, states...)
				due := o.claim(store.Due)
				if len(c.Records) != 50 || len(due.Records) != 50 {
					t.Fatalf("claimed %d new and %d due events", len(c.Records), len(due.Records))
				}
				o.settle(due)
			})
			if read > 500 {
				t.Errorf("the server read %d rows to send 50 events twice", read)
			}
			db.exec(t, `analyze table outbox_events, outbox_stream_exceptions, outbox_stream_held_keys, outbox_stream_late`)
		}
	})
}

func TestKeyIndexIsExtendedOnceMariaDBCanLockTheTable(t *testing.T) {
	t.Parallel()
	db := makeDB(t, testdb.MariaDB(t))
	reader, err := db.BeginTx(t.Context(), nil)
	if err == nil {
		_, err = reader.Exec(`select count(*) from outbox_events`)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		db.migrate(t, migrate.Positions)
		d, err := db.openStream(t, mystore.Config{}).Diagnose(t.Context())
		if got := slices.ContainsFunc(d.Findings, func(f store.Finding) bool { return f.Code == "index-missing" }); err != nil || got != want {
			t.Errorf("index-missing is reported: %t, want %t; error: %v", got, want, err)
		}
		_ = reader.Rollback()
	}
}
