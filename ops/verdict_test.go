package ops_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// respond runs a relay whose receiver returns one HTTP status, until done returns.
func (l *ledgerFixture) respond(status int, done func()) {
	out := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		if status == 200 {
			return memsink.Deliver
		}
		return sink.Result{Status: sink.Reject, Class: sink.ClassRefused, MayHaveArrived: status >= 500, Err: fmt.Errorf("the endpoint returned %d", status)}
	}})
	const poll = 20 * time.Millisecond
	r, err := relay.New(patient.Relay(relay.Config{Store: l.events, Logger: slog.New(slog.DiscardHandler), DuePoll: poll, PollMax: poll,
		Destinations: []relay.Destination{{Name: "main", Sink: out}}}))
	l.check(err)
	defer l.background(func(ctx context.Context) { _ = r.Run(ctx) })()
	done()
}

// wantVerdict checks the verdict of explain, and that show and a preview of verb agree with it.
func (l *ledgerFixture) wantVerdict(row string, verb ops.Verb, want string) ops.Resend {
	l.Helper()
	explained, err := l.service.Explain(l.Context(), ops.DiagnosisRequest{ID: row})
	l.check(err)
	r := explained.Explanations[0].Resend
	equal(l.fixture, "verdict on "+row, strings.Join(strings.Fields(fmt.Sprintln(r.Delivered, r.Verdict, r.Content, r.ReroutedTo)), " "), want)
	shown, err := l.service.Lookup(l.Context(), row)
	l.check(err)
	equal(l.fixture, "shown verdict", shown[0].Resend["main"], r)
	p, err := l.service.Preview(l.Context(), bulkRequester, ops.PreviewRequest{Verb: verb, IDs: []string{row}})
	l.check(err)
	equal(l.fixture, "previewed verdict", fmt.Sprint(p.ByVerdict), "[{"+r.Verdict+" 1}]")
	equal(l.fixture, "a warning about the order", p.Order != "", verb == ops.VerbReplay && p.Keys > 0)
	warnings := "[{" + r.Text + " 1}]"
	if want == "no safe" {
		warnings = "[]"
	}
	equal(l.fixture, "warnings", fmt.Sprint(p.Warnings), warnings)
	return r
}

func (l *ledgerFixture) wantProgress(r ops.PreviewRequest, want ops.OperationProgress) ops.Preview {
	l.Helper()
	p, op := l.perform(r)
	equal(l.fixture, "progress of "+string(r.Verb), op.Progress, want)
	return p
}

func (l *ledgerFixture) archiveAll() {
	cleaner := l.cleaner(l.events, ops.Config{Job: l.table, Policy: ops.Policy{Archive: l.archive}})
	testkit.Until(l, "cleanup deletes the events", func() bool {
		l.run(cleaner, nil)
		return l.count(l.table) == 0
	})
}

func TestVerdictNamesTheTargetAndTheContent(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		on := func(verb ops.Verb, row string) ops.PreviewRequest {
			r := ops.PreviewRequest{Verb: verb, IDs: []string{row}}
			switch verb {
			case ops.VerbReroute:
				r.Target = "parking"
			case ops.VerbEdit:
				r.Payload = []byte(`{"a": 1}`)
			}
			return r
		}
		succeeded, failed := ops.OperationProgress{Succeeded: 1}, ops.OperationProgress{Failed: 1}
		l.add("Paid", "Paid", "Paid")
		l.respond(400, l.settled)
		l.wantVerdict("1", ops.VerbRedrive, "no safe")
		l.respond(500, func() {
			l.add("Paid")
			l.settled()
			l.wantProgress(on(ops.VerbReroute, "3"), failed)
		})
		l.wantVerdict("3", ops.VerbRedrive, "no safe parking")
		l.wantVerdict("4", ops.VerbRedrive, "maybe may_duplicate")
		equal(l.fixture, "after a server error", l.account("4"), "FAILED unknown maybe may_duplicate")
		l.respond(400, func() { l.wantProgress(on(ops.VerbRedrive, "4"), failed) })
		l.wantVerdict("4", ops.VerbRedrive, "maybe may_duplicate")

		l.respond(200, func() {
			l.wantProgress(on(ops.VerbReroute, "1"), succeeded)
			l.wantVerdict("1", ops.VerbReplay, "no safe parking")
			l.wantProgress(on(ops.VerbReplay, "1"), succeeded)
			l.wantVerdict("1", ops.VerbReplay, "yes duplicates original parking")
			l.wantProgress(on(ops.VerbEdit, "2"), succeeded)
			l.wantVerdict("2", ops.VerbReplay, "yes duplicates edited")
			l.wantProgress(on(ops.VerbReroute, "4"), succeeded)
			l.wantVerdict("4", ops.VerbReplay, "maybe may_duplicate parking")
		})
		l.respond(400, func() { l.wantProgress(on(ops.VerbReplay, "1"), failed) })
		l.respond(200, func() {
			l.wantProgress(on(ops.VerbEdit, "1"), succeeded)
			l.wantVerdict("1", ops.VerbReplay, "yes duplicates both parking")
			l.wantProgress(on(ops.VerbRedrive, "3"), succeeded)
		})

		l.archiveAll()
		p, err := l.service.Preview(l.Context(), bulkRequester, ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, IDs: []string{"4"}})
		l.check(err)
		equal(l.fixture, "archived verdict", fmt.Sprint(p.ByVerdict), "[{may_duplicate 1}]")
		equal(l.fixture, "the warning names the reroute", strings.Contains(p.Warnings[0].Name, "to parking"), true)
	})
}

func TestTaskVerdictNamesTheContent(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_tasks")
		b.addFailed(1, 1)
		b.perform(ops.PreviewRequest{Verb: ops.VerbEdit, IDs: []string{"1"}, Payload: []byte("2")}, 1)
		explained, err := b.service.Explain(f.Context(), ops.DiagnosisRequest{ID: "1"})
		f.check(err)
		r := explained.Explanations[0].Resend
		equal(f, "verdict", r.Delivered+" "+r.Content, "yes edited")
	})
}

func TestOnlyConfirmedItemsSucceed(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		l.add("Paid", "Paid")
		l.respond(400, l.settled)
		p, err := l.serviceWith(func(*outrider.Record) bool { return false }).Preview(l.Context(), bulkRequester, redriveAll)
		l.check(err)
		equal(l.fixture, "preview", fmt.Sprint(p.Events, p.Ineligible), "0 [{the destination's match rejects the event 2}]")

		l.respond(200, func() {
			l.wantProgress(ops.PreviewRequest{Verb: ops.VerbRedrive, IDs: []string{"1"}}, ops.OperationProgress{Succeeded: 1})
		})
		// The service does not know the relay's match. An earlier confirmation does not count.
		l.relay("Paid", func() {
			l.wantProgress(ops.PreviewRequest{Verb: ops.VerbReplay, IDs: []string{"1"}}, ops.OperationProgress{Failed: 1})
			l.wantProgress(redriveAll, ops.OperationProgress{Failed: 1})
		})
		equal(l.fixture, "received", l.drain(), "")
	})
}

func TestDeletedRowSucceedsOnlyIfItWasConfirmed(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "deleting")
		l.add("Paid", "Placed")
		l.respond(400, l.settled)
		l.relay("Placed", func() { l.wantProgress(redriveAll, ops.OperationProgress{Succeeded: 1, Failed: 1}) })
		equal(f, "received", l.drain(), "1")
	})
}

func TestItemFinishedByAnotherProgramDoesNotSucceed(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "integer")
		l.add("Paid", "Paid")
		l.respond(400, l.settled)
		p, err := l.service.Preview(f.Context(), bulkRequester, redriveAll)
		f.check(err)
		_, err = l.service.StartOperation(f.Context(), bulkRequester, ops.StartRequest{Token: p.Token, Reason: "test"})
		f.check(err)
		runner, err := ops.NewRunner(l.service, ops.RunnerConfig{LeaseTTL: time.Hour})
		f.check(err)
		defer l.background(func(ctx context.Context) { _, _ = runner.RunOperation(ctx, p.Token) })()
		testkit.Until(f, "both are released", func() bool { return l.count("adopted where status = 'PENDING'") == 2 })
		f.exec(`update adopted set status = 'PUBLISHED' where id = 1`)
		f.exec(`delete from adopted where id = 2`)
		var op ops.Operation
		testkit.Until(f, "the operation is done", func() bool {
			op, err = l.service.GetOperation(f.Context(), ops.OperationRequest{ID: p.Token})
			f.check(err)
			return op.State == ops.OperationDone
		})
		equal(f, "progress", op.Progress, ops.OperationProgress{Skipped: 2})
	})
}

func TestEventArchivedTwiceIsReplayedOnce(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		l.add("Paid", "Paid")
		l.respond(200, func() {
			l.settled()
			for range 2 {
				l.archiveAll()
				p := l.wantProgress(ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, All: true}, ops.OperationProgress{Succeeded: 2})
				equal(l.fixture, "verdicts", fmt.Sprint(p.ByVerdict), "[{duplicates 2}]")
			}
		})
	})
}

func TestVerdictWarnsThatTheInboxHasForgottenAnEvent(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		l := newLedger(f, "integer")
		l.add("Paid", "Paid", "Refused")
		f.exec(`update adopted set created_at = '2020-01-01 00:00:00' where id <> 2`)
		l.relay("", l.settled)
		c := l.service.Config()
		c.Inbox = 7 * 24 * time.Hour
		var err error
		l.service, err = ops.NewService(c)
		f.check(err)
		old := l.wantVerdict("1", ops.VerbReplay, "yes duplicates original")
		equal(f, "old event", old.InboxExpired && strings.Contains(old.Text, "after 7 days (retention.inbox)"), true)
		equal(f, "recent event", l.wantVerdict("2", ops.VerbReplay, "yes duplicates original").InboxExpired, false)
		equal(f, "refused event", l.wantVerdict("3", ops.VerbRedrive, "no safe").InboxExpired, false)
	})
}
