package ops_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// ledgerFixture is a table whose events are named by their aggregate IDs. The receiver
// rejects the type Refused, asks to retry the type Busy, and does not answer the first attempt of the type Lost.
type ledgerFixture struct {
	*fixture
	table, records string
	events         store.SQLStore
	archive        *archive.Archive
	service        *ops.Service
	received       chan string
}

// eachKindOfTable runs a test on the native table, and on adopted tables with integer and text IDs.
func eachKindOfTable(t *testing.T, test func(*ledgerFixture)) {
	t.Helper()
	t.Parallel()
	for _, kind := range []string{"native", "integer", "text"} {
		t.Run(kind, func(t *testing.T) { eachDatabase(t, func(f *fixture) { test(newLedger(f, kind)) }) })
	}
}

func newLedger(f *fixture, kind string) *ledgerFixture {
	l := &ledgerFixture{fixture: f, table: "outbox_events", records: "outbox_deliveries", events: f.store, received: make(chan string, 1000)}
	if kind != "native" {
		l.adopt(kind)
	}
	var err error
	l.archive, err = archive.NewDir(f.TempDir(), archive.Config{Source: "shop"})
	f.check(err)
	l.service = l.serviceWith(nil)
	return l
}

func (l *ledgerFixture) adopt(kind string) {
	l.table, l.records = "adopted", "outbox_row_deliveries"
	l.migrate(migrate.Rows)
	id := map[string]string{"integer": "bigint", "deleting": "bigint", "text": "varchar(50)"}[kind]
	created := map[outrider.Dialect]string{
		outrider.Postgres: "timestamptz not null default now()", outrider.MySQL: "timestamp(6) not null default current_timestamp(6)",
		outrider.SQLite: "text not null default current_timestamp",
	}[l.dialect]
	l.exec(`create table adopted (id ` + id + ` not null primary key, aggregate_id varchar(50), event_type text, payload text,
		status varchar(20) not null default 'PENDING', created_at ` + created + `)`)
	table := rowstore.Table{
		Name: "adopted", AggregateID: "aggregate_id", Type: "event_type", Payload: "payload", CreatedAt: "created_at", Zone: "UTC", Order: []string{"id"},
		Status: &rowstore.Status{Failed: "FAILED", Discarded: "DISCARDED"},
	}
	if kind == "deleting" {
		table.Delivered, table.Status.Discarded = "delete", ""
	}
	var s store.SQLStore
	var err error
	switch l.dialect {
	case outrider.Postgres:
		s, err = pgstore.OpenTable(l.Context(), pgstore.Config{DSN: l.dsn}, table)
	case outrider.MySQL:
		s, err = mystore.OpenTable(l.Context(), mystore.Config{DSN: l.dsn}, table)
	case outrider.SQLite:
		s, err = sqlitestore.OpenTable(l.Context(), sqlitestore.Config{Path: l.dsn}, table)
	}
	l.check(err)
	l.Cleanup(func() { s.Close() })
	l.events = s
}

func (l *ledgerFixture) serviceWith(match func(*outrider.Record) bool) *ops.Service {
	c := ops.ServiceConfig{
		Store: l.events, DB: l.db, Dialect: l.dialect, Table: l.table, Archive: l.archive, Logger: slog.New(slog.DiscardHandler),
	}
	if match != nil {
		c.Matches = map[string]func(*outrider.Record) bool{"main": match}
	}
	s, err := ops.NewService(c)
	l.check(err)
	return s
}

// add enqueues one event of each type, in one transaction. They are named 1, 2 and so on.
func (l *ledgerFixture) add(types ...string) {
	columns, rows := "aggregate_type", []string{}
	for _, eventType := range types {
		l.added++
		first := "order"
		if l.table == "adopted" {
			columns, first = "id", fmt.Sprint(l.added)
		}
		rows = append(rows, fmt.Sprintf(`('%s', '%d', '%s', '{}')`, first, l.added, eventType))
	}
	l.exec(`insert into ` + l.table + ` (` + columns + `, aggregate_id, event_type, payload) values ` + strings.Join(rows, ", "))
}

// relay runs a relay that filters out one type, until done returns.
func (l *ledgerFixture) relay(omitted string, done func()) {
	lost := make(chan struct{}, 1)
	out := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if m.Type == "Lost" {
			select {
			case lost <- struct{}{}:
				return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout, Err: errors.New("no response")}
			default:
			}
		}
		if m.Type == "Busy" {
			return sink.Result{Status: sink.Retry, Class: sink.ClassAuth, Err: errors.New("denied"), RetryAfter: time.Millisecond}
		}
		if m.Type == "Lost" || m.Type == "Refused" {
			return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: errors.New("refused")}
		}
		l.received <- m.AggregateID
		return memsink.Deliver
	}})
	r, err := relay.New(patient.Relay(relay.Config{Store: l.events, Logger: slog.New(slog.DiscardHandler), Destinations: []relay.Destination{{
		Name: "main", Sink: out, Match: func(r *outrider.Record) bool { return r.Type != omitted },
		Retry: relay.Retry{Base: time.Millisecond, MaxAttempts: 2},
	}}}))
	l.check(err)
	defer l.background(func(ctx context.Context) { _ = r.Run(ctx) })()
	done()
}

func (l *ledgerFixture) settled() {
	testkit.Until(l, "all events are settled", func() bool { return len(l.list("state:published,excluded,failed,discarded")) == l.added })
}

// list reads all pages, because a slow search ends a page early.
func (l *ledgerFixture) list(where string) (events []ops.Event) {
	l.Helper()
	for r := (ops.EventsRequest{Where: where, Limit: 1000}); ; {
		page, err := l.service.Events(l.Context(), r)
		l.check(err)
		if events, r.Cursor = append(events, page.Events...), page.Next; r.Cursor == "" {
			return events
		}
	}
}

// account checks that all queries agree about an event, and returns what they report.
func (l *ledgerFixture) account(name string) string {
	l.Helper()
	describe := func(e ops.Event) string { return e.State + " " + string(e.Delivery) }
	e := l.list("aggregate_id:" + name)[0]
	shown, err := l.service.Event(l.Context(), ops.EventRequest{ID: e.Row})
	l.check(err)
	equal(l.fixture, "shown", describe(shown.Events[0].Destinations[0]), describe(e))
	rows, err := l.service.Rows(l.Context(), ops.RowsRequest{Key: name, State: e.State})
	l.check(err)
	equal(l.fixture, "rows in state "+e.State, len(rows.Events), 1)
	equal(l.fixture, "listed", describe(rows.Events[0]), describe(e))
	explained, err := l.service.Explain(l.Context(), ops.DiagnosisRequest{ID: e.Row})
	l.check(err)
	x := explained.Explanations[0]
	equal(l.fixture, "explained", describe(x.Event), describe(e))
	return describe(e) + " " + x.Resend.Delivered + " " + x.Resend.Verdict
}

func (l *ledgerFixture) wantAccounts(want ...string) {
	l.Helper()
	for i, w := range want {
		equal(l.fixture, fmt.Sprint("event ", i+1), l.account(fmt.Sprint(i+1)), w)
	}
}

// perform runs an operation to its end, and returns its preview and result.
func (l *ledgerFixture) perform(r ops.PreviewRequest) (ops.Preview, ops.Operation) {
	l.Helper()
	p, err := l.service.Preview(l.Context(), bulkRequester, r)
	l.check(err)
	op, err := l.service.StartOperation(l.Context(), bulkRequester, ops.StartRequest{Token: p.Token, Reason: "test"})
	l.check(err)
	runner, err := ops.NewRunner(l.service, ops.RunnerConfig{LeaseTTL: time.Hour})
	l.check(err)
	op, err = runner.RunOperation(l.Context(), op.ID)
	l.check(err)
	return p, op
}

func (l *ledgerFixture) drain() (names string) {
	for len(l.received) > 0 {
		names += <-l.received
	}
	return names
}

const (
	accountConfirmed = "PUBLISHED confirmed yes duplicates"
	accountFiltered  = "EXCLUDED filtered no safe"
)

func TestFilteredEventsAreFoundAndReplayedAfterTheMatchChanges(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		l.add("Paid", "Placed", "Refused", "Lost")
		l.relay("Placed", l.settled)
		equal(l.fixture, "received", l.drain(), "1")

		// The new rule is the opposite of the one that settled the events.
		l.service = l.serviceWith(func(r *outrider.Record) bool { return r.Type != "Paid" })
		l.wantAccounts(accountConfirmed, accountFiltered, "FAILED not_delivered no safe", "FAILED unknown maybe may_duplicate")
		l.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, All: true})
		l.wantAccounts(accountConfirmed, accountFiltered, "DISCARDED not_delivered no safe", "DISCARDED unknown maybe may_duplicate")

		l.relay("Paid", func() {
			p, op := l.perform(ops.PreviewRequest{Verb: ops.VerbReplay, Where: "delivery:filtered"})
			equal(l.fixture, "preview", fmt.Sprint(p.ByDelivery), "[{filtered 1}]")
			equal(l.fixture, "succeeded", op.Progress.Succeeded, 1)
		})
		equal(l.fixture, "received after the replay", l.drain(), "2")
		l.wantAccounts(accountConfirmed, accountConfirmed)
	})
}

func TestArchiveKeepsDeliveriesAndCleanupRemovesTheirRecords(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		l.add("Paid", "Placed")
		l.relay("Placed", l.settled)
		l.drain()
		l.check(l.events.(store.Maintainer).Maintain(l.Context()))
		l.wantAccounts(accountConfirmed, accountFiltered)

		cleaner := l.cleaner(l.events, ops.Config{Job: l.table, Policy: ops.Policy{Archive: l.archive}})
		testkit.Until(l, "cleanup deletes the events", func() bool {
			l.run(cleaner, nil)
			return l.count(l.table) == 0
		})
		equal(l.fixture, "remaining records", l.count(l.records), 0)
		archived := map[string]string{}
		l.check(l.archive.ReadEvents(l.Context(), nil, time.Time{}, time.Time{}, func(e store.Retained) error {
			archived[e.Record.Type] = fmt.Sprint(e.States["main"], " ", e.Deliveries["main"])
			return nil
		}))
		equal(l.fixture, "archive", fmt.Sprint(archived), "map[Paid:PUBLISHED confirmed Placed:EXCLUDED filtered]")

		l.relay("", func() {
			l.perform(ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, Where: "delivery:filtered"})
		})
		equal(l.fixture, "received after the replay", l.drain(), "2")
		equal(l.fixture, "replayed event", l.account("2"), accountConfirmed)
	})
}

func TestEventsSettledWithoutTheTableAreNotRecorded(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "native")
		l.add("Paid")
		l.relay("Placed", func() {
			l.settled()
			// The running relay must notice that the table is gone, and continue.
			f.exec(`alter table outbox_deliveries rename to hidden_deliveries`)
			f.exec(`delete from hidden_deliveries`)
			l.add("Placed")
			l.settled()
		})
		const unrecorded = "PUBLISHED not_recorded maybe may_duplicate"
		l.wantAccounts(unrecorded, unrecorded)
		found, err := l.events.Diagnose(f.Context())
		f.check(err)
		equal(f, "doctor reports it", strings.Contains(fmt.Sprint(found.Findings), "deliveries-unrecorded"), true)

		f.exec(`alter table hidden_deliveries rename to outbox_deliveries`)
		f.check(l.events.(store.Maintainer).Maintain(f.Context()))
		l.add("Placed")
		l.relay("Placed", l.settled)
		l.wantAccounts(unrecorded, unrecorded, accountFiltered)
	})
}

func TestRefusedRetriesAreNotDelivered(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "native")
		l.add("Busy")
		l.relay("", func() {
			l.settled()
			_, err := l.service.Retry(f.Context(), bulkRequester, ops.ChangeRequest{ID: "1"})
			f.check(err)
			l.settled()
		})
		l.wantAccounts("FAILED not_delivered no safe")
	})
}

// A relay with another match may have sent the event before it crashed.
func TestEventFilteredAfterACrashMayHaveBeenDelivered(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l, ctx := newLedger(f, "native"), f.Context()
		l.add("Placed")
		session, err := l.events.Join(ctx, store.JoinParams{
			Relay: "crashed", Destinations: []store.Destination{{Name: "main"}}, TTL: time.Minute, Grace: time.Millisecond,
		})
		f.check(err)
		leases, err := session.Acquire(ctx, store.AcquireParams{Destination: "main", Lanes: outrider.Lanes})
		f.check(err)
		claim, err := session.Claim(ctx, store.ClaimParams{Lease: leases[0], MaxRecords: 10, MaxBytes: 1 << 20})
		f.check(err)
		equal(f, "claimed", len(claim.Records), 1)
		f.check(session.Commit(ctx, store.CommitParams{Lease: leases[0], Start: []*store.Claim{claim}}))
		l.wantAccounts("PUBLISHING unknown maybe unnecessary")
		f.check(session.Leave(ctx))

		l.relay("Placed", l.settled)
		l.wantAccounts("EXCLUDED unknown maybe may_duplicate")
	})
}

func TestMaintenanceRemovesOnlyTheRecordsOfDeletedRows(t *testing.T) {
	t.Parallel()
	const events = 1200 // more than two windows of the search
	l := newLedger(open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db")), "text")
	l.add(slices.Repeat([]string{"Placed"}, events)...)
	l.relay("Placed", func() {
		testkit.Until(l, "all events are settled", func() bool { return l.count("adopted where status = 'PENDING'") == 0 })
	})
	l.exec(`delete from adopted where aggregate_id like '%7'`)
	l.check(l.events.(store.Maintainer).Maintain(l.Context()))
	equal(l.fixture, "records", l.count(l.records), events*9/10)
	equal(l.fixture, "filtered events", len(l.list("delivery:filtered aggregate_id:*1")), events/10)
}

func TestReusedRowIDDoesNotInheritARecord(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "integer")
		l.add("Paid")
		l.relay("", l.settled)
		f.exec(`update adopted set created_at = '2020-01-01 00:00:00'`) // as if the row was deleted and its ID reused
		l.wantAccounts("PUBLISHED not_recorded maybe may_duplicate")
	})
}

func TestTraceShowsOnlyTheEventsOwnSteps(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "native")
		l.add("Placed", "Refused", "Paid", "Placed")
		l.relay("Placed", l.settled)
		// The batch of this replay covers the row IDs of the other two events.
		l.relay("", func() { l.perform(ops.PreviewRequest{Verb: ops.VerbReplay, Where: "delivery:filtered"}) })
		for row, want := range map[string]string{"1": "filtered confirmed", "2": "not_delivered", "3": "confirmed"} {
			traces, err := l.service.Trace(f.Context(), ops.DiagnosisRequest{ID: row})
			f.check(err)
			var batches []string
			for _, s := range traces.Traces[0].Steps {
				if s.Kind == "batch" {
					batches = append(batches, string(s.Delivery))
				}
			}
			equal(f, "batches of row "+row, strings.Join(batches, " "), want)
		}
	})
}

// Deleting the records leaves the tables as a release without delivery records does.
func TestAttemptsWithoutRecordsStayUnrecordedAfterAResend(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		l.add("Refused", "Refused", "Refused", "Busy", "Paid")
		l.relay("", l.settled)
		l.exec(`delete from ` + l.records)
		retry := func(row string) {
			_, err := l.service.Retry(l.Context(), bulkRequester, ops.ChangeRequest{ID: row})
			l.check(err)
			l.settled()
		}
		l.relay("Busy", func() {
			retry("1")
			l.perform(ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "aggregate_id:2"})
			l.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "aggregate_id:3"})
			l.perform(ops.PreviewRequest{Verb: ops.VerbRestore, Where: "aggregate_id:3"})
			retry("3")
			retry("4")
		})
		l.relay("Paid", func() { l.perform(ops.PreviewRequest{Verb: ops.VerbReplay, Where: "aggregate_id:5"}) })
		const failed, excluded = "FAILED not_recorded maybe may_duplicate", "EXCLUDED not_recorded maybe may_duplicate"
		l.wantAccounts(failed, failed, failed, excluded, excluded)
	})
}
