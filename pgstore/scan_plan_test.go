package pgstore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
)

// historySQL writes one published event per second since 1970. The last %[2]d of the
// %[1]d events are FAILED and block their keys. Half of the others share the key "hot".
const historySQL = `
	set local statement_timeout = 0;
	insert into outbox_events (tx_id, aggregate_type, aggregate_id, event_type, payload, created_at)
	select '3', 'order', case when g <= (%[1]d - %[2]d) / 2 then 'hot' else g::text end, 'Placed', '{}', to_timestamp(g)
	from generate_series(1, %[1]d) g;
	insert into outbox_leases (destination, lanes, base, hi) values ('d', -1, '4:4:', %[1]d);
	insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, message, created_at)
	select 'd', id, outbox_events.lane, aggregate_id, event_id, event_type, 'FAILED', 'the destination rejected order ' || id, created_at
	from outbox_events where id > %[1]d - %[2]d;
	insert into outbox_held_keys (destination, event_key, lane, head, base, target, at)
	select 'd', event_key, lane, id, '3:3:', '4:4:', id - 1 from outbox_exceptions;
	insert into outbox_journal (destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, settled_at)
	select 'd', 1, -1, 1, 'relay', 'FRESH', g - 10, g, 10, 10, to_timestamp(g) from generate_series(10, %[1]d, 10) g`

const analyzeSQL = `analyze outbox_events, outbox_leases, outbox_exceptions, outbox_held_keys, outbox_journal`

// deepenSQL gives the index on states more levels than the primary key, as in a large table.
const deepenSQL = `alter index outbox_exceptions_state_idx set (fillfactor = 10); reindex index outbox_exceptions_state_idx`

// The cost of a lookup or a change does not depend on the number of retained or FAILED
// events, with or without statistics.
func TestScanPlans(t *testing.T) {
	const failed = 10_000
	conn, err := openStore(t).pool.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release()
	check := func(sql, args string, limit int) {
		t.Helper()
		if plan, pages := explain(t, conn.Conn, sql, args); pages > limit || wholeTable.MatchString(plan) {
			t.Errorf("%s\nwith %s touches %d pages:\n%s", sql, args, pages, plan)
		}
	}
	for _, prepare := range []string{fmt.Sprintf(historySQL, 30_000, failed), analyzeSQL, deepenSQL} {
		if _, err := conn.Exec(t.Context(), prepare); err != nil {
			t.Fatal(err)
		}
		for l, limit := range map[streamscan.Lookup]int{
			{}:                                     30,
			{Key: "hot"}:                           30,
			{Key: "absent"}:                        30,
			{Index: streamscan.Journal}:            30,
			{Index: streamscan.Head, Key: "25000"}: 30,
			{Index: streamscan.States, State: "FAILED"}:  30,
			{Index: streamscan.States, State: "WAITING"}: 30,
			{Index: streamscan.Blocked, Key: "25000"}:    30,
			{Index: streamscan.Blocked}:                  5 * failed, // one probe for each key
		} {
			l.Destination = "d"
			sql, extra := lookupSQL(l)
			args := `1, 1000000, 50`
			for _, arg := range extra {
				args += fmt.Sprintf(`, '%s'`, arg)
			}
			for _, l.Descending = range []bool{false, true} {
				check(l.Ordered(sql), args, limit)
			}
		}
		for sql, args := range map[string]string{
			unreadStatusSQL:  `'d', 10001, 0`,
			blockedStatusSQL: `'d', 10`,
			entriesSQL:       `'{1,15000,29000}', ''`,
			firstUnreadSQL:   `'{d}', 10000`,
			excludedBoundSQL: `'{d}'`,
			batchesSQL:       `5, 0, 1, 100`,
			lockRowsSQL:      `'d', '{1,29000}', '{FAILED}'`,
			redriveSQL:       `'d', '{29001}', '{FAILED}'`,
			discardSQL:       `'d', '{29002}', '{FAILED}'`,
			restoreSQL:       `'d', '{29003}', '{DISCARDED}'`,
			replaySQL:        `'{2,15001}', 'd'`,
		} {
			check(sql, args, 80)
		}
	}
}

// A page of blocked events needs probes only for the oldest keys, and includes the
// events of a later key that precede theirs.
func TestBlockedPageProbesOldestKeys(t *testing.T) {
	const failed = 2000
	conn, err := openStore(t).pool.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release()
	const successors = `;
		insert into outbox_events (tx_id, id, aggregate_type, aggregate_id, event_type)
		select '3', case when head < 10 then 3000 + head else head + 1 end, 'order', event_key, 'Paid'
		from outbox_held_keys where head % 2 = 1 and head not between 20 and 30
		on conflict (id) do update set aggregate_id = excluded.aggregate_id`
	if _, err := conn.Exec(t.Context(), fmt.Sprintf(historySQL, failed, failed)+successors); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(t.Context(), `delete from outbox_held_keys where head % 2 = 0`); err != nil {
		t.Fatal(err)
	}
	l := streamscan.Lookup{Index: streamscan.Blocked, Destination: "d", From: 1, To: 10_000}
	sql, _ := lookupSQL(l)
	if plan, pages := explain(t, conn.Conn, l.Ordered(sql), `1, 10000, 20, 'd'`); pages > failed/2 {
		t.Errorf("the first page touches %d pages:\n%s", pages, plan)
	}
	want := []int64{12, 14, 16, 18, 20, 32, 34, 36, 38, 40, 42, 44}
	for l.Limit = 1; l.Limit <= len(want); l.Limit++ {
		got, err := scanSource{view: view{q: conn}}.Candidates(t.Context(), l)
		if err != nil || !slices.EqualFunc(got, want[:l.Limit], func(c streamscan.Candidate, id int64) bool { return c.ID == id }) {
			t.Errorf("limit %d: got %v, error %v", l.Limit, got, err)
		}
	}
}
