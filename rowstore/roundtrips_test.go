package rowstore_test

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// markedDDL creates the table of eventsIn, whose rows are marked when they are claimed.
var markedDDL = map[outrider.Dialect]string{
	outrider.Postgres: eventsDDL,
	outrider.MySQL: `create table outbox_events (id char(36) primary key, aggregate_type varchar(60) not null, aggregate_id varchar(100) not null,
		event_type varchar(100) not null, event_key varchar(120) not null, payload json not null, status varchar(20) not null default 'PENDING',
		retry_count int not null default 0, last_error text, locked_by varchar(80), locked_at datetime(6),
		created_at datetime(6) not null default current_timestamp(6), published_at datetime(6), key (status, created_at))`,
}

// proxiedLease calls a session as a relay does, through a proxy.
type proxiedLease struct {
	t       *testing.T
	db      *database
	proxy   *faults.Proxy
	session store.Session
	lease   store.Lease
}

func newProxiedLease(t *testing.T, db *database, table rowstore.Table) *proxiedLease {
	t.Helper()
	db.exec(t, markedDDL[db.dialect])
	address, err := url.Parse(db.dsn)
	if err != nil {
		t.Fatal(err)
	}
	l := &proxiedLease{t: t, db: db, proxy: faults.NewProxy(t, address.Host)}
	address.Host = l.proxy.Addr()
	faults.Plaintext(address)
	l.join((&database{dialect: db.dialect, dsn: address.String()}).open(t, table))
	return l
}

func (l *proxiedLease) join(s store.Store) {
	t := l.t
	t.Helper()
	var err error
	l.session, err = s.Join(t.Context(), store.JoinParams{Relay: "test", Destinations: []store.Destination{{Name: "main"}}, TTL: time.Hour, Grace: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	if killer, ok := l.session.(interface{ Kill() }); ok {
		t.Cleanup(killer.Kill)
	} else {
		t.Cleanup(func() { _ = l.session.Leave(context.Background()) })
	}
	leases, err := l.session.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
	if err != nil {
		t.Fatal(err)
	}
	l.lease = leases[0]
}

func (l *proxiedLease) insert(keys ...string) {
	l.t.Helper()
	for _, key := range keys {
		l.db.exec(l.t, fmt.Sprintf(`insert into outbox_events (id, aggregate_type, aggregate_id, event_type, event_key, payload)
			values ('%s', 'order', '%s', 'OrderPlaced', '%[2]s', '{}')`, outrider.NewID(), key))
	}
}

// claim expects records with some keys.
func (l *proxiedLease) claim(keys ...string) *store.Claim {
	l.t.Helper()
	c, err := l.session.Claim(l.t.Context(), store.ClaimParams{Lease: l.lease, MaxRecords: 1000, MaxBytes: 1 << 20, Tentative: true})
	if err != nil {
		l.t.Fatal(err)
	}
	var got []string
	for i := range c.Records {
		got = append(got, c.Records[i].Key)
	}
	if !slices.Equal(got, keys) {
		l.t.Fatalf("claimed the keys %q, want %q", got, keys)
	}
	return c
}

// params settles a claim with one state and starts another. Each may be nil.
func (l *proxiedLease) params(settle *store.Claim, state store.State, start *store.Claim) store.CommitParams {
	p := store.CommitParams{Lease: l.lease}
	if settle != nil {
		p.Settle = []store.Settlement{{Claim: settle, Outcomes: slices.Repeat([]store.Outcome{{State: state}}, len(settle.Records))}}
	}
	if start != nil {
		p.Start = []*store.Claim{start}
	}
	return p
}

func (l *proxiedLease) commit(settle *store.Claim, state store.State, start *store.Claim) {
	l.t.Helper()
	if err := l.session.Commit(l.t.Context(), l.params(settle, state, start)); err != nil {
		l.t.Fatal(err)
	}
}

// roundTripsPerBatch returns the lowest count of several batches. The others can include preparing
// statements, a ping after a pause, and periodic checks.
func (l *proxiedLease) roundTripsPerBatch() int {
	l.t.Helper()
	var counts []int
	var sent *store.Claim
	for range 12 {
		l.insert("a", "b", "a")
		before := l.proxy.RoundTrips()
		next := l.claim("a", "b", "a")
		l.commit(sent, store.Published, next)
		if sent != nil {
			counts = append(counts, l.proxy.RoundTrips()-before)
		}
		sent = next
	}
	l.commit(sent, store.Published, nil)
	return slices.Min(counts)
}

func TestRoundTripsPerBatch(t *testing.T) {
	t.Parallel()
	for _, server := range []struct {
		name string
		open func(testing.TB) *database
		want int
	}{{"Postgres", onPostgres, 2}, {"MySQL", onMySQL, 3}, {"MariaDB", onMariaDB, 3}} {
		for _, publishing := range []string{"PUBLISHING", ""} {
			t.Run(server.name+"/publishing="+publishing, func(t *testing.T) {
				t.Parallel()
				table := eventsIn("UTC")
				if table.Status.Publishing = publishing; publishing == "" {
					table.ClaimedBy, table.ClaimedAt, table.StuckAfter = "", "", 0
				}
				l := newProxiedLease(t, server.open(t), table)
				if got := l.roundTripsPerBatch(); got != server.want {
					t.Errorf("a batch takes %d round trips, want %d", got, server.want)
				}

				l.insert("blocked")
				failed := l.claim("blocked")
				l.commit(nil, 0, failed)
				l.commit(failed, store.Failed, nil)
				if got := l.roundTripsPerBatch(); got != server.want {
					t.Errorf("with a FAILED event, a batch takes %d round trips, want %d", got, server.want)
				}
				if got := l.db.text(t, `select count(*) from outbox_events where status = 'PUBLISHED'`); got != "72" {
					t.Errorf("%s rows are published, want 72", got)
				}
				if got := l.db.text(t, `select count(*) from outbox_row_deliveries where marks = 'c'`); got != "72" {
					t.Errorf("%s rows have a delivery record, want 72", got)
				}
			})
		}
	}
}
