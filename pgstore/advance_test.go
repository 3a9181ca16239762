package pgstore_test

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

func (p *person) tryAdvance(settle ...store.Settlement) (*store.Claim, error) {
	return p.Session.(store.StreamSession).Advance(p.t.Context(), store.ClaimParams{Lease: p.lease, MaxRecords: 3, MaxBytes: 1 << 20}, settle)
}

// advance expects a claim of the named events.
func (p *person) advance(want string, settle ...store.Settlement) *store.Claim {
	p.t.Helper()
	c, err := p.tryAdvance(settle...)
	if c == nil {
		p.t.Fatalf("no claim: %v", err)
	}
	var names []string
	for _, r := range c.Records {
		names = append(names, r.AggregateID)
	}
	if got := strings.Join(names, " "); got != want {
		p.t.Fatalf("advanced by %q, want %q", got, want)
	}
	return c
}

func selectText(t *testing.T, db *sql.DB, query string) (text string) {
	t.Helper()
	if err := db.QueryRow(query).Scan(&text); err != nil {
		t.Fatal(err)
	}
	return text
}

func TestAdvanceTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	s, db, proxy := behindProxy(t)
	p := joined(t, s, 64)
	var counts []int
	var settle []store.Settlement
	for range 10 {
		insert(t, db, "a", "a1", "a2")
		before := proxy.RoundTrips()
		settle = []store.Settlement{settled(p.advance("a1 a2", settle...), store.Published, store.Published)}
		counts = append(counts, proxy.RoundTrips()-before)
	}
	if slices.Min(counts[1:]) != 1 { // the others can prepare statements, or ping after a pause
		t.Errorf("round trips per batch: %v", counts)
	}
	p.advance("", settle...)
	const state = `select concat_ws(' ', (select count(*) from outbox_state where state = 'PUBLISHED'),
		(select sum(published) from outbox_journal), (select count(*) from outbox_deliveries), (select writes from outbox_leases))`
	if p.advance(""); selectText(t, db, state) != "20 20 10 12" {
		t.Errorf("published, journaled, recorded batches and writes: %s", selectText(t, db, state))
	}
}

func TestAdvanceStartsAPageThatASuccessorReadsAgain(t *testing.T) {
	t.Parallel()
	s, db := open(t, pgstore.Config{})
	p := joined(t, s, 64)
	late, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	insert(t, late, "a", "late")
	insert(t, db, "b", "b1")
	first := p.advance("b1")
	if err := late.Commit(); err != nil {
		t.Fatal(err)
	}
	sent := p.advance("late", settled(first, store.Published))
	pgstore.Kill(p.Session)
	again := joined(t, s, 64).claim(store.ClaimParams{}, "late")
	if !again.Redelivery || again.Records[0].Sequence != sent.Records[0].Sequence {
		t.Errorf("redelivery %t with sequence %v, want %v", again.Redelivery, again.Records[0].Sequence, sent.Records[0].Sequence)
	}
}

func TestAdvanceIsFencedWithoutEvents(t *testing.T) {
	t.Parallel()
	for _, change := range []string{`update outbox_leases set epoch = epoch + 1`, `update outbox_server set run = 1`} {
		s, db := open(t, pgstore.Config{})
		p := joined(t, s, 64)
		p.advance("")
		p.advance("") // has saved the position
		selectText(t, db, change+` returning 1`)
		if _, err := p.tryAdvance(); !errors.Is(err, store.ErrFenced) {
			t.Errorf("after %s: %v", change, err)
		}
	}
}

func TestAdvanceLeavesABacklogToClaim(t *testing.T) {
	t.Parallel()
	for _, backlog := range []struct{ events, bytes int }{{4, 10}, {2, 600 << 10}} {
		s, db := open(t, pgstore.Config{})
		p := joined(t, s, 64)
		selectText(t, db, fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
			select 't', n, 'T', repeat('1', %d)::bytea from generate_series(1, %d) n returning 1`, backlog.bytes, backlog.events))
		if c := p.advance(""); !c.More || c.Steady {
			t.Errorf("%+v: %+v", backlog, c)
		}
		p.claim(store.ClaimParams{MaxRecords: 1}, "1")
	}
}

func TestAdvanceDoesNotPassADetachedPartition(t *testing.T) {
	t.Parallel()
	s, db := open(t, pgstore.Config{DSN: testdb.Postgres(t)})
	p := joined(t, s, 64)
	insert(t, db, "a", "hidden")
	alter := func(statements string) {
		if _, err := db.Exec(`alter table outbox_events ` + statements); err != nil {
			t.Fatal(err)
		}
	}
	alter(`detach partition outbox_events_p0; create table rest partition of outbox_events for values from (2) to (maxvalue)`)
	p.advance("")
	insert(t, db, "a", "visible")
	p.advance("")
	if got := selectText(t, db, `select json_array_length(open->'open') from outbox_leases`); got != "0" {
		t.Errorf("%s pages are open", got)
	}
	alter(`attach partition outbox_events_p0 for values from (minvalue) to (2)`)
	p.claim(store.ClaimParams{}, "hidden", "visible")
}

func TestAdvanceReloadsItsPageAfterAnAmbiguousCommit(t *testing.T) {
	t.Parallel()
	s, db, proxy := behindProxy(t)
	p := joined(t, s, 64)
	insert(t, db, "a", "a1")
	settle := settled(p.advance("a1"), store.Published)
	insert(t, db, "a", "a2")
	proxy.LoseAnswer(func(request []byte) bool { return bytes.Contains(request, []byte("FRESH")) })
	if _, err := p.tryAdvance(settle); err == nil {
		t.Fatal("the response was not lost")
	}
	insert(t, db, "a", "a3")
	p.commit([]store.Settlement{settle})
	again, next := p.claim(store.ClaimParams{}, "a2"), p.claim(store.ClaimParams{}, "a3")
	if again.Records[0].Sequence.Page >= next.Records[0].Sequence.Page || selectText(t, db, `select count(*) from outbox_journal`) != "1" {
		t.Errorf("the settlement or a page number was repeated: %v, %v", again.Records[0].Sequence, next.Records[0].Sequence)
	}
}
