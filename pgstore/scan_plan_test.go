package pgstore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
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
	select 'd', id, lane, aggregate_id, event_id, event_type, 'FAILED', 'the destination rejected order ' || id, created_at
	from outbox_events where id > %[1]d - %[2]d;
	insert into outbox_held_keys (destination, event_key, lane, head, base, target, at)
	select 'd', event_key, lane, id, '3:3:', '4:4:', id - 1 from outbox_exceptions;
	insert into outbox_journal (destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, settled_at)
	select 'd', 1, -1, 1, 'relay', 'FRESH', g - 10, g, 10, 10, to_timestamp(g) from generate_series(10, %[1]d, 10) g`

const analyzeSQL = `analyze outbox_events, outbox_leases, outbox_exceptions, outbox_held_keys, outbox_journal`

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
		if plan, pages := explain(t, conn.Conn(), sql, args); pages > limit || wholeTable.MatchString(plan) {
			t.Errorf("%s\nwith %s touches %d pages:\n%s", sql, args, pages, plan)
		}
	}
	for _, prepare := range []string{fmt.Sprintf(historySQL, 30_000, failed), analyzeSQL} {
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

// BenchmarkDiagnosis measures the queries of operators. One percent of the events are FAILED.
func BenchmarkDiagnosis(b *testing.B) {
	for _, events := range []int{100_000, 1_000_000, 10_000_000} {
		b.Run(strconv.Itoa(events), func(b *testing.B) {
			s := openStore(b)
			if _, err := s.pool.Exec(b.Context(), fmt.Sprintf(historySQL, events, events/100)+";"+analyzeSQL); err != nil {
				b.Fatal(err)
			}
			calls := diagnosisCalls(b.Context(), s, int64(events/2))
			for _, name := range slices.Sorted(maps.Keys(calls)) {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						if err := calls[name](); err != nil {
							b.Fatal(err)
						}
					}
				})
			}
		})
	}
}

func diagnosisCalls(ctx context.Context, s *Store, middle int64) map[string]func() error {
	scan := func(p store.ScanParams) func() error {
		return func() error { _, err := s.Scan(ctx, p); return err }
	}
	return map[string]func() error{
		"status":       func() error { _, err := s.Status(ctx); return err },
		"show":         func() error { _, err := s.Show(ctx, itoa(middle)); return err },
		"show-unknown": func() error { _, err := s.Show(ctx, "00000000-0000-7000-8000-000000000000"); return err },
		"history":      func() error { _, err := s.History(ctx, itoa(middle)); return err },
		"failures":     func() error { _, err := s.CountFailures(ctx, "", 20); return err },
		"newest":       scan(store.ScanParams{Descending: true}),
		"since":        scan(store.ScanParams{Since: time.Unix(middle, 0)}),
		"failed":       scan(store.ScanParams{States: []store.State{store.Failed}}),
		"pending":      scan(store.ScanParams{States: []store.State{store.Pending}}),
	}
}
