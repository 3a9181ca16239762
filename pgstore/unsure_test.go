package pgstore_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// The answer to a commit is lost, and before it is repeated a claim beside it
// finds out what became of it and writes something of its own. The repetition is
// to be recognised all the same.
func TestRepeatedCommitBehindAClaim(t *testing.T) {
	s, db, proxy := behindProxy(t)
	p := joined(t, s, 64)
	insert(t, db, "z", "z1")
	z := p.claim(store.ClaimParams{}, "z1")
	p.commit(nil, z)
	p.commit([]store.Settlement{settled(z, store.Waiting)}) // due at once

	names := []string{"a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8"}
	insert(t, db, "a", names...)
	f := p.claim(store.ClaimParams{}, names...)
	p.commit(nil, f)
	states := slices.Repeat([]store.State{store.Pending}, len(names))
	states[0] = store.Waiting
	c := store.CommitParams{Lease: p.lease, Settle: []store.Settlement{settled(f, states...)}}
	proxy.LoseAnswer(func(b []byte) bool { return b[0] == 'B' || b[0] == 'P' })
	if err := p.Commit(t.Context(), c); err == nil {
		t.Fatal("no answer was lost")
	}
	d, err := p.Claim(t.Context(), store.ClaimParams{Lease: p.lease, Kind: store.Due, MaxRecords: 1, MaxBytes: 1 << 20})
	if err != nil || len(d.Records) != 1 || d.Records[0].AggregateID != "z1" {
		t.Fatalf("beside it: %+v, %v", d, err)
	}
	if err := p.Commit(t.Context(), c); err != nil {
		t.Fatal("repeated:", err)
	}
	var n int
	if err := db.QueryRowContext(context.Background(), `select count(*) from outbox_exceptions where event_key = 'a'`).Scan(&n); err != nil {
		t.Fatal(err)
	}
	if n != 1 {
		t.Errorf("%d exceptions of the key, want its head alone", n)
	}
	p.commit(nil, d)
	p.commit([]store.Settlement{settled(d, store.Published)})
	var got []string
	for range 40 {
		for _, kind := range []store.Kind{store.Due, store.Fresh} {
			c, err := p.Claim(t.Context(), store.ClaimParams{Lease: p.lease, Kind: kind, MaxRecords: 100, MaxBytes: 1 << 20, KeyShare: 1})
			if err != nil {
				t.Fatal(err)
			}
			if len(c.Records) == 0 {
				continue
			}
			for i := range c.Records {
				got = append(got, c.Records[i].AggregateID)
			}
			p.commit(nil, c)
			p.commit([]store.Settlement{settled(c, slices.Repeat([]store.State{store.Published}, len(c.Records))...)})
		}
	}
	if !slices.Equal(got, names) {
		t.Errorf("%v came, want %v", got, names)
	}
}

// All that a key has left is delayed, so that a Due claim settles it by itself. The
// database refuses that, for an instant: the key goes on afterwards.
func TestDelayedSuccessorThatCannotBeNoted(t *testing.T) {
	x := newSole(t, store.ClaimParams{MaxRecords: 10, KeyShare: 1})
	x.add("a")
	x.settle(x.hand(x.claim(store.Fresh)), store.Outcome{State: store.Waiting, Attempts: 1, Class: "refused"})
	x.exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, available_at)
		values ('a', 'a', 'T', '{}', clock_timestamp() + interval '1 hour')`)
	x.claim(store.Fresh) // passes it over
	head := x.claim(store.Due)
	if len(head.Records) != 1 {
		t.Fatalf("%d records are due", len(head.Records))
	}
	x.settle(x.hand(head), delivered)

	x.exec(`alter table outbox_exceptions add constraint no_room check (state <> 'SCHEDULED') not valid`)
	p := x.p
	p.Lease, p.Kind = x.lease, store.Due
	refused := 0
	for range 3 {
		if _, err := x.ses.Claim(x.ctx, p); err != nil {
			refused++
		}
	}
	x.exec(`alter table outbox_exceptions drop constraint no_room`)
	x.add("a", "b")
	got := x.publish(2)
	slices.Sort(got)
	if refused == 0 || !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("after %d refusals %v came, want a and b", refused, got)
	}
}

// The answers to a release and to the acquire behind it are lost: the lanes are free
// for the one who asks again, instead of nobody's until they expire.
func TestLostAnswersOfAReleaseAndAnAcquire(t *testing.T) {
	s, _, proxy := behindProxy(t)
	p := joined(t, s, 64)
	loseCommit(proxy)
	if _, err := p.Release(t.Context(), p.lease, 0); err == nil {
		t.Fatal("the answer was not lost")
	}
	_, err := p.Claim(t.Context(), store.ClaimParams{Lease: p.lease, MaxRecords: 10, MaxBytes: 100}) // as a relay goes on
	t.Log("a claim then:", err)
	loseCommit(proxy)
	if _, err := p.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: 64}); err == nil {
		t.Fatal("the answer was not lost")
	}
	if l := p.acquire(64); len(l) != 1 || l[0].Lanes.Len() != 64 {
		t.Errorf("acquired %+v, want all lanes", l)
	}
}

// As TestRepeatedCommitBehindAClaim, with a claim that finds nothing but a delayed event.
func TestRepeatedCommitBehindAFreshClaim(t *testing.T) {
	s, db, proxy := behindProxy(t)
	p := joined(t, s, 64)
	insert(t, db, "z", "z1")
	z := p.claim(store.ClaimParams{}, "z1")
	p.commit(nil, z)
	p.commit([]store.Settlement{settled(z, store.Failed)}) // its statements are prepared
	insert(t, db, "a", "a1", "a2", "a3")
	f := p.claim(store.ClaimParams{}, "a1", "a2", "a3")
	p.commit(nil, f)
	c := store.CommitParams{Lease: p.lease, Settle: []store.Settlement{settled(f, store.Waiting, store.Pending, store.Pending)}}
	proxy.LoseAnswer(func(b []byte) bool { return b[0] == 'B' || b[0] == 'P' })
	if err := p.Commit(t.Context(), c); err == nil {
		t.Fatal("no answer was lost")
	}
	if _, err := db.ExecContext(t.Context(), `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, available_at)
		values ('a', 'x', 'T', '{}', clock_timestamp() + interval '1 hour')`); err != nil {
		t.Fatal(err)
	}
	p.claim(store.ClaimParams{})
	if err := p.Commit(t.Context(), c); err != nil {
		t.Fatal("repeated:", err)
	}
	var n int
	if err := db.QueryRowContext(t.Context(), `select count(*) from outbox_exceptions where event_key = 'a'`).Scan(&n); err != nil || n != 1 {
		t.Errorf("%d exceptions of the key, %v; want its head alone", n, err)
	}
}

// A relay's own connection ends and is made anew while it acquires a lease: it has
// that, or can have it, instead of nobody until it expires.
func TestReconnectBesideAnAcquire(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	ses, err := s.Join(t.Context(), store.JoinParams{Relay: "relay", TTL: time.Hour, Grace: time.Nanosecond,
		Destinations: []store.Destination{{Name: "main"}}})
	if err != nil {
		t.Fatal(err)
	}
	p := &person{t: t, Session: ses}
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(t.Context(), `select pg_advisory_xact_lock(hashtextextended('outrider destination main', 0))`); err != nil {
		t.Fatal(err)
	}
	got := make(chan []store.Lease, 1)
	go func() {
		l, _ := ses.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: 64})
		got <- l
	}()
	testkit.Until(t, "it to wait", func() bool {
		var n int
		return db.QueryRowContext(t.Context(), `select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`).Scan(&n) == nil && n > 0
	})
	if _, err := db.ExecContext(t.Context(), `select pg_terminate_backend(l.pid) from pg_locks l, outbox_relays r
		where l.locktype = 'advisory' and l.granted and l.objsubid = 1 and (l.classid::bigint << 32 | l.objid::bigint) = r.lock`); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "it to renew", func() bool { _, err := ses.Renew(t.Context(), nil); return err == nil })
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	l := <-got
	r, err := ses.Renew(t.Context(), l)
	t.Logf("acquired %+v, of which lost %v, %v", l, r.Lost, err)
	if len(l) == 1 && len(r.Lost) == 0 {
		return
	}
	testkit.Until(t, "a relay to acquire the lanes", func() bool { return len(p.acquire(64)) == 1 })
}

// A claim is forgotten while the next one is read: what it held comes again.
func TestForgetBesideAClaim(t *testing.T) {
	x := newSole(t, store.ClaimParams{MaxRecords: 10})
	x.add("a")
	g := x.claim(store.Fresh)
	if len(g.Records) != 1 {
		t.Fatalf("%d events came", len(g.Records))
	}
	x.add("b")
	tx, err := x.db.BeginTx(x.ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(x.ctx, `lock table outbox_events in access exclusive mode`); err != nil {
		t.Fatal(err)
	}
	next := make(chan *store.Claim, 1)
	go func() {
		p := x.p
		p.Lease = x.lease
		c, err := x.ses.Claim(x.ctx, p)
		if err != nil {
			t.Error(err)
		}
		next <- c
	}()
	x.awaitLocks(1)
	x.ses.Forget(g)
	if err := tx.Rollback(); err != nil {
		t.Fatal(err)
	}
	var got []string
	if c := <-next; c != nil && len(c.Records) > 0 {
		for i := range c.Records {
			got = append(got, c.Records[i].Key)
		}
		x.settle(x.hand(c), delivered)
	}
	got = append(got, x.publish(2-len(got))...)
	slices.Sort(got)
	if !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("%v came, want a and b", got)
	}
}
