package rowstore_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// halfLease drives a lease that has half of the lanes.
type halfLease struct {
	t       *testing.T
	session store.Session
	lease   store.Lease
	sent    []string // payloads
}

func acquireHalf(t *testing.T, s store.Store) *halfLease {
	t.Helper()
	session, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Minute, Destinations: []store.Destination{{Name: "d"}}})
	if err != nil {
		t.Fatal(err)
	}
	leases, err := session.Acquire(t.Context(), store.AcquireParams{Destination: "d", Lanes: outrider.Lanes / 2})
	if err != nil || len(leases) != 1 {
		t.Fatalf("acquired %v: %v", leases, err)
	}
	return &halfLease{t: t, session: session, lease: leases[0]}
}

// key returns a key that is, or is not, in the lease's lanes.
func (h *halfLease) key(leased bool) string {
	for i := 0; ; i++ {
		if key := strconv.Itoa(i); h.lease.Lanes.Has(outrider.Lane(key)) == leased {
			return key
		}
	}
}

func (h *halfLease) claim(kind store.Kind) *store.Claim {
	h.t.Helper()
	c, err := h.session.Claim(h.t.Context(), store.ClaimParams{Lease: h.lease, Kind: kind, MaxRecords: 100, MaxBytes: 1 << 20, KeyShare: 2})
	if err != nil {
		h.t.Fatal(err)
	}
	return c
}

func (h *halfLease) publish(c *store.Claim) {
	h.t.Helper()
	if len(c.Records) == 0 {
		return
	}
	for _, r := range c.Records {
		h.sent = append(h.sent, string(r.Payload))
	}
	settlement := store.Settlement{Claim: c, Outcomes: slices.Repeat([]store.Outcome{{State: store.Published}}, len(c.Records))}
	for _, p := range []store.CommitParams{{Lease: h.lease, Start: []*store.Claim{c}}, {Lease: h.lease, Settle: []store.Settlement{settlement}}} {
		if err := h.session.Commit(h.t.Context(), p); err != nil {
			h.t.Fatal(err)
		}
	}
}

// A relay's crash returns many old rows of other lanes to the table. They can push the rows
// of a burst beyond those that a claim reads, which must not make the lease queue them again.
func TestBurstBehindRowsOfOtherLanes(t *testing.T) {
	withJobs(t, func(t *testing.T, db *database, table rowstore.Table) {
		h := acquireHalf(t, db.open(t, table))
		insert := func(key string, first, last int) {
			db.exec(t, `insert into jobs (id, key, payload) overriding system value select n, $1, n from generate_series($2::int, $3::int) n`, key, first, last)
		}
		insert(h.key(true), 10_001, 10_010)
		first := h.claim(store.Fresh)
		insert(h.key(false), 1, 4000)
		for range 5 {
			if c := h.claim(store.Fresh); len(c.Records) > 0 {
				t.Fatalf("%d rows overtook the burst", len(c.Records))
			}
		}
		h.publish(first)
		insert(h.key(true), 10_011, 10_020)
		var want []string
		for id := 10_001; id <= 10_020; id++ {
			h.publish(h.claim(store.Due))
			h.publish(h.claim(store.Fresh))
			want = append(want, strconv.Itoa(id))
		}
		if !slices.Equal(h.sent, want) {
			t.Errorf("sent %v, want %v", h.sent, want)
		}
	})
}
