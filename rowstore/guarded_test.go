package rowstore_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// guardedDDL is a table that rejects the status named in a row's column forbid.
const guardedDDL = `create table guarded (id integer primary key, k varchar(20), status varchar(20) not null default 'PENDING',
	attempts smallint not null default 0, claimed_at bigint, done_at bigint, forbid varchar(20), check (status <> forbid))`

func guarded(marks bool) rowstore.Table {
	t := rowstore.Table{Name: "guarded", AggregateID: "k", Attempts: "attempts", PublishedAt: "done_at", Status: &rowstore.Status{Failed: "FAILED"}}
	if marks {
		t.Status.Publishing, t.ClaimedAt = "PUBLISHING", "claimed_at"
	}
	return t
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (db *database) expectStatuses(t *testing.T, want string) {
	t.Helper()
	all := `string_agg(status, ' ' order by id)`
	if db.dialect == outrider.MySQL {
		all = `group_concat(status order by id separator ' ')`
	}
	if got := db.text(t, `select `+all+` from guarded`); got != want {
		t.Fatalf("statuses are %s, want %s", got, want)
	}
}

// expectFailed checks the FAILED rows, each as ROW:CLASS, and that status reports them.
func expectFailed(t *testing.T, s store.Store, want ...string) {
	t.Helper()
	page, err := s.(store.Inspector).List(t.Context(), store.ListParams{State: store.Failed})
	noError(t, err)
	var got []string
	for _, e := range page.Entries {
		got = append(got, e.Row+":"+e.Class)
	}
	status, err := s.(store.Inspector).Status(t.Context())
	noError(t, err)
	if !slices.Equal(got, want) || int(status.Destinations[0].Failed.N) != len(want) || (len(status.Warnings) > 0) != (len(want) > 0) {
		t.Fatalf("failed rows are %v, want %v; status is %+v", got, want, status)
	}
}

func expectRetried(t *testing.T, s store.Store, id string, want int) {
	t.Helper()
	if n, err := s.(store.Operator).Retry(t.Context(), store.Target{ID: id}); n != want || err != nil {
		t.Fatalf("retry %s changed %d rows, want %d: %v", id, n, want, err)
	}
}

// leaseOwner makes a relay's calls one at a time.
type leaseOwner struct {
	store.Session
	t     *testing.T
	lease store.Lease
}

func newLeaseOwner(t *testing.T, s store.Store) *leaseOwner {
	t.Helper()
	ses, err := s.Join(t.Context(), store.JoinParams{Relay: "relay", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}}})
	noError(t, err)
	t.Cleanup(func() { _ = ses.Leave(context.WithoutCancel(t.Context())) })
	leases, err := ses.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	noError(t, err)
	return &leaseOwner{ses, t, leases[0]}
}

func (o *leaseOwner) claim() *store.Claim {
	o.t.Helper()
	c, err := o.Claim(o.t.Context(), store.ClaimParams{Lease: o.lease, MaxRecords: 100, MaxBytes: 1 << 20})
	noError(o.t, err)
	return c
}

func (o *leaseOwner) start() *store.Claim {
	o.t.Helper()
	c := o.claim()
	if len(c.Records) > 0 {
		noError(o.t, o.Commit(o.t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{c}}))
	}
	return c
}

// settlement gives the first records these outcomes, and publishes the rest.
func (o *leaseOwner) settlement(c *store.Claim, first ...store.Outcome) store.CommitParams {
	outcomes := slices.Repeat([]store.Outcome{{State: store.Published}}, len(c.Records))
	copy(outcomes, first)
	return store.CommitParams{Lease: o.lease, Settle: []store.Settlement{{Claim: c, Outcomes: outcomes}}}
}

// expectDelivery publishes all that can be claimed, and compares the row ids.
func (o *leaseOwner) expectDelivery(want string) {
	o.t.Helper()
	var rows []string
	for c := o.start(); len(c.Records) > 0 && len(rows) < 100; c = o.start() {
		for _, r := range c.Records {
			rows = append(rows, r.Row)
		}
		noError(o.t, o.Commit(o.t.Context(), o.settlement(c)))
	}
	if got := strings.Join(rows, " "); got != want {
		o.t.Fatalf("delivered %q, want %q", got, want)
	}
}
