package sqlitestore_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// The view that people look at says of each event what Show does, and that it
// does not know where leases of a destination stand apart.
func TestStateView(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	db := makeDB(t)
	s := open(t, sqlitestore.Config{Path: db.path})
	ses, err := s.Join(ctx, store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Hour,
		Destinations: []store.Destination{{Name: "d"}}})
	if err != nil {
		t.Fatal(err)
	}
	leases, err := ses.Acquire(ctx, store.AcquireParams{Destination: "d", Lanes: outrider.Lanes})
	if err != nil || len(leases) != 1 {
		t.Fatal(leases, err)
	}
	commit := func(p store.CommitParams) {
		t.Helper()
		p.Lease = leases[0]
		if err := ses.Commit(ctx, p); err != nil {
			t.Fatal(err)
		}
	}
	insert := func(keys ...string) {
		t.Helper()
		for _, key := range keys {
			db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('a', ?, 'T', '{}')`, key)
		}
	}
	hand := func() *store.Claim {
		t.Helper()
		c, err := ses.Claim(ctx, store.ClaimParams{Lease: leases[0], MaxRecords: 10, MaxBytes: 1 << 20})
		if err != nil || len(c.Records) == 0 {
			t.Fatal(c, err)
		}
		commit(store.CommitParams{Start: []*store.Claim{c}})
		return c
	}
	insert("done", "wait", "wait", "fail", "fail", "slow")
	commit(store.CommitParams{Settle: []store.Settlement{{Claim: hand(), Outcomes: []store.Outcome{
		{State: store.Published}, {State: store.Waiting, Attempts: 2, Due: time.Hour}, {State: store.Pending},
		{State: store.Failed, Attempts: 3, Class: "invalid"}, {State: store.Pending}, {State: store.InHand},
	}}}})
	insert("fail", "hand")
	hand()
	insert("wait", "new")

	var got, want []string
	rows, err := db.Query(`select id || ' ' || state || ' ' || reason || ' ' || attempts || class from outbox_state order by id`)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var line string
		if err := rows.Scan(&line); err != nil {
			t.Fatal(err)
		}
		got = append(got, line)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	for id := range len(got) {
		d, err := s.(store.Inspector).Show(ctx, fmt.Sprint(id+1))
		if err != nil || len(d) != 1 || len(d[0].Entries) != 1 {
			t.Fatal(d, err)
		}
		e := d[0].Entries[0]
		want = append(want, fmt.Sprintf("%s %v %s %d%s", e.Row, e.State, e.Reason, e.Attempts, e.Class))
	}
	if len(got) != 10 || !slices.Equal(got, want) {
		t.Errorf("the view says\n%q, Show\n%q", got, want)
	}

	db.exec(t, `insert into outbox_leases (destination, lanes, base) values ('d', 0, 10)`)
	var state string
	if err := db.QueryRow(`select state from outbox_state where id = 10`).Scan(&state); err != nil || state != "UNKNOWN" {
		t.Errorf("between two leases an event is %s, %v", state, err)
	}
}
