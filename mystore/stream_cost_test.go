package mystore_test

import (
	"flag"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

var costRows = flag.Int("cost-rows", 30_000, "the rows that each step of TestStreamOperatorCost adds")

// addHistory adds n events of two keys, of which every tenth was late, and one journal entry and
// delivery record for every ten. It returns the last row ID.
func (o *inspected) addHistory(n int) (last int) {
	o.Helper()
	last, _ = strconv.Atoi(o.text(`select max(id) from outbox_events`))
	const numbers = `(with recursive c(i) as (select 0 union all select i + 1 from c where i < 99) select a.i * 100 + b.i + 1 + ? as n from c a, c b) numbers`
	for end := last + n; last < end; last += 10_000 {
		o.db.exec(o, `insert into outbox_events (id, aggregate_type, aggregate_id, event_type, payload, created_at)
			select n, 'a', concat('k', n % 2), 'T', '{}', from_unixtime(1700000000 + n) from `+numbers+` order by n`, last)
		o.db.exec(o, `insert into outbox_stream_late (id, position, key_hash)
			select n, (n + 5) * 65536 + 1, unhex(sha2('k1', 256)) from `+numbers+` where n % 10 = 5`, last)
		o.db.exec(o, `insert into outbox_stream_journal (destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, receipts, settled_at)
			select 'first', 1, -1, 1, 'r', 'FRESH', (n - 10) * 65536, n * 65536, 10, 10, '[]', (1700000000 + n) * 1000000 from `+numbers+` where n % 10 = 0 order by n`, last)
	}
	o.db.exec(o, `update outbox_stream set high = ?, end_position = high * 65536 + 1, last_late = end_position, top_id = high,
		top_at = (1700000000 + high) * 1000000, newest_at = top_at`, last)
	o.db.exec(o, `analyze table outbox_events, outbox_stream_late, outbox_stream_journal`)
	return last
}

// placeLease puts the lease after a row ID, and blocks the key k1 from another one on.
func (o *inspected) placeLease(base, blockedAt int) {
	o.Helper()
	o.db.exec(o, `update outbox_stream_leases set base = ? * 65536`, base)
	o.db.exec(o, `replace into outbox_stream_held_keys (destination, key_hash, event_key, lane, at) values ('first', unhex(sha2('k1', 256)), 'k1', ?, ? * 65536)`,
		outrider.Lane("k1"), blockedAt)
}

// operatorCalls examine or change the newest events of a table.
func (o *inspected) operatorCalls(last int) map[string]func() error {
	ctx, s, row := o.Context(), o.stream, strconv.Itoa(last-500)
	scan := func(p store.ScanParams) func() error {
		return func() error {
			page, err := s.Scan(ctx, p)
			if err == nil && len(page.Events) != 50 {
				err = fmt.Errorf("the first page has %d events", len(page.Events))
			}
			return err
		}
	}
	pending, periods := []store.State{store.Pending}, store.Periods{Published: time.Hour}
	return map[string]func() error{
		"status":         func() error { _, err := s.Status(ctx); return err },
		"diagnose":       func() error { _, err := s.Diagnose(ctx); return err },
		"failures":       func() error { _, err := s.CountFailures(ctx, "", 10); return err },
		"show":           func() error { _, err := s.Show(ctx, "5f0c1f0e-3f0b-4c53-9d3c-0d3c5f0c1f0e"); return err },
		"list":           func() error { _, err := s.List(ctx, store.ListParams{State: store.Pending}); return err },
		"list a type":    func() error { _, err := s.List(ctx, store.ListParams{Type: "other"}); return err },
		"first page":     scan(store.ScanParams{Content: store.WithPayload}),
		"pending":        scan(store.ScanParams{States: pending}),
		"newest pending": scan(store.ScanParams{States: pending, Descending: true}),
		"key":            scan(store.ScanParams{Key: "k0", After: row}),
		"newest of key":  scan(store.ScanParams{Key: "k1", States: pending, Descending: true}),
		"trim":           func() error { _, err := s.Trim(ctx, time.Hour, 100); return err },
		"replay and skip": func() error {
			rows := []string{strconv.Itoa(last - 2000)}
			_, err := s.Apply(ctx, store.ApplyParams{Action: store.Replay, Destination: "first", Rows: rows}, nil)
			if err == nil {
				_, err = s.Skip(ctx, store.Target{ID: rows[0]})
			}
			return err
		},
		"retention": func() error {
			page, err := s.Segments(ctx, store.SegmentParams{Periods: periods})
			if err != nil {
				return err
			}
			o.check(s.ReadSegment(ctx, page.Segments[0], func(store.Retained) error { return nil }))
			return s.Drop(ctx, page.Segments[0], nil)
		},
	}
}

// The rows that an operator's call examines do not grow with the delivered history. Run it with
// -cost-rows 5000000 for a table of ten million rows.
func TestStreamOperatorCost(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.deliver(o.stream, toFirst, 0, nil)
		previous := map[string]int64{}
		for range 2 {
			last := o.addHistory(*costRows)
			o.placeLease(last-300, last-1000)
			for name, call := range o.operatorCalls(last) {
				read := mystore.StreamRowsRead(o, o.stream, func() { o.check(call()) })
				o.Logf("%s: %d rows examined of %d", name, read, last)
				if before, ok := previous[name]; ok && read > before+before/20+1000 || read > 250_000 {
					o.Errorf("%s examined %d rows, and %d at half the size", name, read, before)
				}
				previous[name] = read
			}
		}
	})
}

// With more unread late events than a scan lists at once, it still finds the one that the lease has
// overtaken, and the status estimates the backlog.
func TestStreamScanInLateBacklog(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		const base = 60_000
		o.convert()
		o.deliver(o.stream, toFirst, 0, nil)
		last := o.addHistory(80_000)
		o.db.exec(o, `delete from outbox_stream_late`)
		o.db.exec(o, `insert into outbox_stream_late (id, position, key_hash) select id, (id + 1) * 65536 + 1, unhex(sha2(order_key, 256)) from outbox_events where id < ?`, last)
		o.db.exec(o, `update outbox_stream_late set position = ? * 65536 + id % 1000 + 2 where id in (7, 55000)`, last-1)
		o.db.exec(o, `update outbox_stream_leases set base = ? * 65536 + 1`, base)
		p := store.ScanParams{States: []store.State{store.Pending}, ToRow: strconv.Itoa(base + 1)}
		ascending := o.scanAll(p)
		p.Descending = true
		if got := fmt.Sprint(ascending, o.scanAll(p)); got != "[7 55000 60000 60001] [60001 60000 55000 7]" {
			o.Errorf("pending: %s", got)
		}
		status, err := o.stream.Status(o.Context())
		o.check(err)
		if n := status.Destinations[0].Pending; !n.Estimate || n.N < 19_000 || n.N > 21_000 {
			o.Errorf("pending: %+v, want about 20,000", n)
		}
	})
}

// Trimming looks up each delivery record's events by their IDs. It keeps a record if any ID in its
// range has an event, even if the first one has none.
func TestTrimmingDeliveryRecordsIsCheap(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.deliver(o.stream, toFirst, 0, nil)
		o.addHistory(10_000)
		o.db.exec(o, `delete from outbox_deliveries`)
		o.db.exec(o, `insert into outbox_deliveries (source, first_id, last_id, nonce, row_id, destination, marks, created_from, created_to, relay, settled_at)
			select 'outbox_events', id, id + 9, id, '', 'first', '', 0, 0, 'r', 0 from outbox_events where id % 10 = 0 and id between 5000 and 9990`)
		o.db.exec(o, `delete from outbox_events where id between 6000 and 6028`)
		read := mystore.StreamRowsRead(o, o.stream, func() { o.check(o.stream.TrimDeliveryRecords(o.Context())) })
		if read > 5000 {
			o.Errorf("trimming 500 records examined %d rows", read)
		}
		if got := o.text(`select concat(count(*), ' ', sum(first_id in (6000, 6010)), ' ', sum(first_id = 6020)) from outbox_deliveries`); got != "498 0 1" {
			o.Errorf("records, empty ones and partly deleted ones: %s", got)
		}
	})
}
