package pgstore_test

import (
	"database/sql"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// What is written while something else of the same key or lease goes on.

var delivered = store.Outcome{State: store.Published}

// hand puts a claim in hand.
func (x *sole) hand(c *store.Claim) *store.Claim {
	x.t.Helper()
	x.commit(store.CommitParams{Start: []*store.Claim{c}})
	return c
}

// delayed has an event of a key due that was delayed.
func (x *sole) delayed(key string) *store.Claim {
	x.t.Helper()
	x.exec(`update outbox_exceptions set due_at = clock_timestamp() where state = 'SCHEDULED' and event_key = $1`, key)
	c := x.claim(store.Due)
	if len(c.Records) != 1 || c.Records[0].Key != key {
		x.t.Fatalf("%d events are due, want the delayed one", len(c.Records))
	}
	return x.hand(c)
}

func (x *sole) addDelayed(key string) {
	x.t.Helper()
	x.exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, available_at)
		values ('a', $1, 'T', '{}', clock_timestamp() + interval '1 hour')`, key)
	x.add("other")
	x.round(delivered)
}

// locked begins a transaction that has some rows to itself.
func (x *sole) locked(rows string) *sql.Tx {
	x.t.Helper()
	tx, err := x.db.BeginTx(x.ctx, nil)
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { _ = tx.Rollback() })
	if _, err := tx.ExecContext(x.ctx, rows+` for update`); err != nil {
		x.t.Fatal(err)
	}
	return tx
}

// awaitLocks waits until n others wait for a lock.
func (x *sole) awaitLocks(n int) {
	x.t.Helper()
	testkit.Until(x.t, "a session to wait for a lock", func() bool {
		var got int
		err := x.db.QueryRowContext(x.ctx, `select count(*) from pg_stat_activity
			where datname = current_database() and wait_event_type = 'Lock'`).Scan(&got)
		return err == nil && got >= n
	})
}

// A delayed event is settled while a burst of its key is in hand for the first
// time, and then that is to be read again: its first events are among it.
func TestDelayedBesideABurstInHand(t *testing.T) {
	for _, how := range []string{"killed", "given back", "forgotten"} {
		t.Run(how, func(t *testing.T) {
			x := newSole(t, store.ClaimParams{MaxRecords: 10, KeyShare: 1})
			x.addDelayed("a")
			late := x.delayed("a")
			x.add("a", "a") // rows 3 and 4
			f := x.claim(store.Fresh)
			if len(f.Records) != 1 || f.Records[0].Row != "3" {
				t.Fatalf("claimed %d events, want the first of the burst", len(f.Records))
			}
			p := store.CommitParams{Settle: []store.Settlement{{Claim: late, Outcomes: []store.Outcome{delivered}}}}
			if how != "forgotten" {
				p.Start = []*store.Claim{f}
			}
			x.commit(p)
			switch how { // nothing of f was sent
			case "killed":
				pgstore.Kill(x.ses)
				x.join()
			case "given back":
				x.anew()
			case "forgotten":
				x.ses.Forget(f)
			}
			var rows []string
			for range 30 {
				for _, kind := range []store.Kind{store.Fresh, store.Due} {
					if c := x.claim(kind); len(c.Records) > 0 {
						for i := range c.Records {
							rows = append(rows, c.Records[i].Row)
						}
						x.settle(x.hand(c), delivered)
					}
				}
			}
			if !slices.Contains(rows, "3") || !slices.Contains(rows, "4") {
				t.Errorf("rows %v came, want 3 and 4", rows)
			}
		})
	}
}

// A key that was held rejoins its lease while the settlement of a delayed event
// of it is on its way. It is not held again by that.
func TestDelayedBesideARejoin(t *testing.T) {
	x := newSole(t, store.ClaimParams{MaxRecords: 10, KeyShare: 1})
	x.addDelayed("a")
	x.add("a", "a")
	for _, kind := range []store.Kind{store.Fresh, store.Due} { // a burst, which is held and drained
		x.settle(x.hand(x.claim(kind)), delivered)
	}
	late := x.delayed("a")

	tx := x.locked(`select from outbox_leases`)
	done := make(chan error, 1)
	go func() {
		done <- x.ses.Commit(x.ctx, store.CommitParams{Lease: x.lease, Settle: []store.Settlement{{Claim: late, Outcomes: []store.Outcome{delivered}}}})
	}()
	x.awaitLocks(1)
	x.add("c")
	f := x.claim(store.Fresh) // the key rejoins
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	x.hand(f)
	x.add("a")
	g := x.claim(store.Fresh)
	x.settle(f, delivered)
	if len(g.Records) != 1 {
		x.anew() // what was passed over is known in memory alone
		x.want("after the lanes moved", "a")
	}
}

// An operator skips a key's head, and has not committed yet when the relay writes
// that key: it is free all the same.
func TestSkipBesideACommit(t *testing.T) {
	x := newSole(t, store.ClaimParams{MaxRecords: 2, KeyShare: 1})
	x.add("a", "b", "a", "a", "c")
	first, second := x.claim(store.Fresh), x.claim(store.Fresh)
	x.commit(store.CommitParams{Start: []*store.Claim{first, second}})
	x.commit(store.CommitParams{Settle: []store.Settlement{{Claim: first, Outcomes: []store.Outcome{
		{State: store.Failed, Attempts: 1, Class: "refused"}, delivered}}}})

	// The same event has failed at another destination, where the operator has to wait.
	x.exec(`insert into outbox_leases (destination, lanes, base, hi) values ('e', -1, '3:3:', 0)`)
	x.exec(`insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, created_at)
		select 'e', id, lane, event_key, event_id, event_type, state, created_at from outbox_exceptions`)
	x.exec(`insert into outbox_held_keys (destination, event_key, lane, head, base, target, at)
		select 'e', event_key, lane, head, base, target, at from outbox_held_keys`)
	tx := x.locked(`select from outbox_held_keys where destination = 'e'`)
	skipped := make(chan error, 1)
	go func() {
		n, err := x.store.Skip(x.ctx, store.Target{Key: "a"})
		if err == nil && n != 2 {
			err = fmt.Errorf("%d events were skipped, want 2", n)
		}
		skipped <- err
	}()
	x.awaitLocks(1)
	settled := make(chan error, 1)
	go func() {
		out := make([]store.Outcome, len(second.Records))
		for i := range out {
			out[i] = delivered
			if second.Records[i].Key == "a" {
				out[i] = store.Outcome{State: store.Pending}
			}
		}
		settled <- x.ses.Commit(x.ctx, store.CommitParams{Lease: x.lease, Settle: []store.Settlement{{Claim: second, Outcomes: out}}})
	}()
	x.awaitLocks(2)
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []chan error{skipped, settled} {
		if err := <-c; err != nil {
			t.Fatal(err)
		}
	}
	if got := x.publish(3); len(got) != 3 {
		t.Errorf("%v came, want two of the key that was freed, and c", got)
	}
}

// Two leases are to be joined. One has a message in hand for longer than they wait
// for each other, and looks ahead meanwhile: what the other one's keys have there
// is not passed over.
func TestMergeBehindALookAhead(t *testing.T) {
	x := newSole(t, store.ClaimParams{MaxRecords: 10})
	a, err := x.ses.Release(x.ctx, x.lease, x.lease.Lanes.First(32))
	if err != nil {
		t.Fatal(err)
	}
	b := acquire(t, x.ses)
	merge := func() (store.Lease, bool) {
		t.Helper()
		l, ok, err := x.ses.(store.Merger).Merge(x.ctx, a, b)
		if err != nil {
			t.Fatal(err)
		}
		return l, ok
	}
	claim := func(l store.Lease) *store.Claim {
		t.Helper()
		x.lease = l
		return x.claim(store.Fresh)
	}
	// Both have claimed before, and stand at different places.
	claim(a)
	x.add(keyIn(a.Lanes))
	x.settle(x.hand(claim(a)), delivered)
	claim(b)
	x.add(keyIn(a.Lanes))
	merge()
	pgstore.SetMergeDeadline(x.ses, time.Now().Add(time.Hour))
	slow := x.hand(claim(a)) // up to the place where they meet
	x.lease = b
	claim(b)
	x.add(keyIn(b.Lanes))
	claim(b) // is stopped there
	pgstore.SetMergeDeadline(x.ses, time.Time{})
	claim(a) // finds nothing, and looks ahead
	x.settle(slow, delivered)
	joined, ok := merge()
	if !ok {
		t.Fatal("the leases were not joined")
	}
	x.lease = joined
	x.want("after they were joined", keyIn(b.Lanes))
}

// keyIn is a key in one of some lanes.
func keyIn(lanes store.LaneSet) string {
	for i := 0; ; i++ {
		if k := fmt.Sprint("k", i); lanes.Has(outrider.Lane(k)) {
			return k
		}
	}
}
