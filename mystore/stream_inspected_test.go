package mystore_test

import (
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

// inspected is an outbox whose events a test delivers by hand, and examines as an operator does.
type inspected struct {
	*testing.T
	db     *testDB
	stream *mystore.Stream // nil until convert is called
}

// inspectEach runs a test on an outbox of each server, or of one in the short form. The outbox has the row layout.
func inspectEach(t *testing.T, test func(*inspected)) {
	t.Helper()
	t.Parallel()
	for _, s := range testkit.Variants(t, servers...) {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			test(&inspected{T: t, db: makeDB(t, testdb.New(t, s.env))})
		})
	}
}

func (o *inspected) check(err error) {
	o.Helper()
	if err != nil {
		o.Fatalf("%v; hint: %s", err, outrider.Hint(err))
	}
}

func (o *inspected) convert() {
	o.Helper()
	_, err := migrate.Convert(o.Context(), o.db.DB, migrate.ConvertOptions{})
	o.check(err)
	o.stream, err = mystore.OpenStream(o.Context(), mystore.Config{DSN: o.db.dsn, MaxConns: 2})
	o.check(err)
	o.Cleanup(func() { o.stream.Close() })
}

// insertOld adds an event that is two hours old. Its event ID is derived.
const insertOld = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, created_at, event_id) values ('a', ?, 'T', '{}', now(6) - interval 2 hour, null)`

func (o *inspected) insert(keys ...string) {
	o.Helper()
	for _, key := range keys {
		o.db.exec(o, insertOld, key)
	}
}

// insertUncommitted returns a transaction that has inserted an event.
func (o *inspected) insertUncommitted(key string) *sql.Tx {
	o.Helper()
	tx, err := o.db.BeginTx(o.Context(), nil)
	o.check(err)
	o.Cleanup(func() { tx.Rollback() })
	_, err = tx.Exec(insertOld, key)
	o.check(err)
	return tx
}

func (o *inspected) text(query string) string {
	o.Helper()
	var value sql.NullString
	o.check(o.db.QueryRow(query).Scan(&value))
	return value.String
}

func (o *inspected) wantText(query, want string) {
	o.Helper()
	if got := o.text(query); got != want {
		o.Fatalf("%s: got %q, want %q", query, got, want)
	}
}

// deliver registers a destination, claims events until n are settled, and leaves. outcomes has the
// results other than store.Published, by row ID.
func (o *inspected) deliver(s store.Store, d store.Destination, n int, outcomes map[string]store.Outcome) (sent []outrider.Record) {
	o.Helper()
	ctx := o.Context()
	ses, err := s.Join(ctx, store.JoinParams{Relay: "relay", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{d}})
	o.check(err)
	leases, err := ses.Acquire(ctx, store.AcquireParams{Destination: d.Name, Lanes: outrider.Lanes})
	o.check(err)
	for round, deadline := 0, time.Now().Add(time.Minute); len(sent) < n; round++ {
		if time.Now().After(deadline) {
			o.Fatalf("%s received %d of %d events", d.Name, len(sent), n)
		}
		c, err := ses.Claim(ctx, store.ClaimParams{Lease: leases[0], Kind: []store.Kind{store.Fresh, store.Due}[round%2], MaxRecords: 100, MaxBytes: 1 << 20})
		o.check(err)
		if len(c.Records) == 0 {
			continue
		}
		settled := store.Settlement{Claim: c}
		for _, r := range c.Records {
			outcome, ok := outcomes[r.Row]
			if !ok {
				outcome = store.Outcome{State: store.Published}
			}
			settled.Outcomes = append(settled.Outcomes, outcome)
		}
		o.check(ses.Commit(ctx, store.CommitParams{Lease: leases[0], Start: []*store.Claim{c}}))
		o.check(ses.Commit(ctx, store.CommitParams{Lease: leases[0], Settle: []store.Settlement{settled}}))
		sent = append(sent, c.Records...)
	}
	o.check(ses.Leave(ctx))
	return sent
}

// rowsByState lists row IDs, separated by spaces.
type rowsByState map[store.State]string

// scanAll returns the row IDs of all pages of a scan.
func (o *inspected) scanAll(p store.ScanParams) (rows []string) {
	o.Helper()
	for {
		page, err := o.stream.Scan(o.Context(), p)
		o.check(err)
		for _, e := range page.Events {
			rows = append(rows, e.Row)
		}
		if p.After = page.Next; page.Next == "" {
			return rows
		}
	}
}

// wantStates requires that scans, List, Show, Status and the view outbox_state agree with want.
func (o *inspected) wantStates(destination string, want rowsByState) {
	o.Helper()
	status, err := o.stream.Status(o.Context())
	o.check(err)
	d := status.Destinations[slices.IndexFunc(status.Destinations, func(d store.DestinationStatus) bool { return d.Name == destination })]
	counts := map[store.State]store.Count{store.Pending: d.Pending, store.Waiting: d.Waiting, store.Failed: d.Failed}
	for _, state := range []store.State{store.Pending, store.Waiting, store.Failed, store.Discarded, store.Published, store.Excluded} {
		rows := strings.Fields(want[state])
		p := store.ScanParams{Destination: destination, States: []store.State{state}, Limit: 1}
		got := map[string][]string{"scan": o.scanAll(p), "list": nil}
		p.Descending = true
		got["descending scan"] = o.scanAll(p)
		slices.Reverse(got["descending scan"])
		page, err := o.stream.List(o.Context(), store.ListParams{Destination: destination, State: state})
		o.check(err)
		for _, e := range page.Entries {
			got["list"] = append(got["list"], e.Row)
			o.wantInView(e)
		}
		for _, how := range slices.Sorted(maps.Keys(got)) {
			if !slices.Equal(got[how], rows) {
				o.Fatalf("%s of %s, state %d (%s): got %v, want %v", how, destination, state, state, got[how], rows)
			}
		}
		if n, counted := counts[state]; counted && n != (store.Count{N: int64(len(rows))}) {
			o.Fatalf("status of %s: %+v are %s, want %v", destination, n, state, rows)
		}
	}
}

// wantInView compares an entry with the view outbox_state, and with Show by event ID.
func (o *inspected) wantInView(e store.Entry) {
	o.Helper()
	o.wantText(fmt.Sprintf(`select concat_ws('|', event_id, state, reason, attempts) from outbox_state where destination = '%s' and id = %s`, e.Destination, e.Row),
		strings.Join([]string{e.EventID, e.State.String(), e.Reason, strconv.Itoa(e.Attempts)}, "|"))
	shown, err := o.stream.Show(o.Context(), e.EventID)
	o.check(err)
	for _, d := range shown {
		if slices.ContainsFunc(d.Entries, func(s store.Entry) bool {
			return s.Row == e.Row && s.Destination == e.Destination && s.State == e.State
		}) {
			return
		}
	}
	o.Fatalf("show %s: got %+v, want %+v", e.EventID, shown, e)
}

// expired returns the segments of one pass with a period of a microsecond.
func (o *inspected) expired(r store.SQLStore, payloads bool) (segments []store.Segment) {
	o.Helper()
	for p := (store.SegmentParams{Periods: store.Periods{Published: time.Microsecond, Discarded: time.Microsecond}, Payloads: payloads}); ; {
		page, err := r.Segments(o.Context(), p)
		o.check(err)
		if segments, p.After = append(segments, page.Segments...), page.Next; page.Next == "" {
			return segments
		}
	}
}

// cleanUp deletes the expired events, requires that the rows in want remain, and returns the archive.
func (o *inspected) cleanUp(want string) (archived []store.Retained) {
	o.Helper()
	for _, seg := range o.expired(o.stream, false) {
		o.check(o.stream.ReadSegment(o.Context(), seg, func(r store.Retained) error {
			archived = append(archived, r)
			return nil
		}))
		o.check(o.stream.Drop(o.Context(), seg, nil))
	}
	o.wantText(`select group_concat(id order by id separator ' ') from outbox_events`, want)
	return archived
}

// findings returns the codes of Diagnose.
func (o *inspected) findings(s *mystore.Stream) string {
	o.Helper()
	d, err := s.Diagnose(o.Context())
	o.check(err)
	var codes []string
	for _, f := range d.Findings {
		if codes = append(codes, f.Code); f.Message == "" || f.Fix == "" {
			o.Errorf("incomplete finding: %+v", f)
		}
	}
	return strings.Join(codes, " ")
}
