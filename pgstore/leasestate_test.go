package pgstore

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// snapshotAt returns a snapshot without running transactions.
func snapshotAt(xid uint64) snapshot {
	return snapshot{text: fmt.Sprintf("%d:%d:", xid, xid), xmin: xid, xmax: xid}
}

// memoryLease drives a leaseState without a database.
type memoryLease struct {
	*testing.T
	leaseState
	keyShare int
}

func newMemoryLease(t *testing.T) *memoryLease {
	t.Helper()
	return &memoryLease{T: t, leaseState: newLeaseState(position{base: snapshotAt(10)}, nil)}
}

// scan finds one new event for each key, in the next snapshot.
func (l *memoryLease) scan(keys ...string) *pageScan {
	from := l.pos.read
	s := &pageScan{params: store.ClaimParams{KeyShare: l.keyShare}, from: from, rewinds: l.claims.rewinds, found: &batch{}}
	s.page = page{Base: from.base.text, Snap: snapshotAt(from.base.xmax + 1).text, From: from.hi, To: from.hi + int64(len(keys)), Last: true}
	for i, key := range keys {
		r := s.found.add(len(keys))
		r.id, r.rec.Key, r.rec.Lane = from.hi+1+int64(i), key, outrider.Lane(key)
	}
	return s
}

func (l *memoryLease) claim(keys ...string) *freshClaim {
	l.Helper()
	f, err := l.claimPage(l.scan(keys...))
	if err != nil {
		l.Fatal(err)
	}
	return f
}

// plan starts a claim, and returns its settlement.
func (l *memoryLease) plan(f *freshClaim, states ...store.State) (*plan, error) {
	f.started = true
	s := store.Settlement{Claim: f.claim}
	for _, state := range states {
		s.Outcomes = append(s.Outcomes, store.Outcome{State: state})
	}
	p := newPlan(&l.leaseState)
	return p, p.build(store.CommitParams{Settle: []store.Settlement{s}})
}

func (l *memoryLease) settle(f *freshClaim, states ...store.State) {
	l.Helper()
	p, err := l.plan(f, states...)
	if err != nil {
		l.Fatal(err)
	}
	p.apply()
}

func requireEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}
