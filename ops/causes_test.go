package ops_test

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

const responseBody = ": ann@example.com is not welcome"

// outage is a table whose destination answers every event with one result. Retries take an hour.
type outage struct {
	*bulkFixture
	result atomic.Pointer[sink.Result]
}

func newOutage(f *fixture, table string, recorded bool) *outage {
	o := &outage{bulkFixture: &bulkFixture{fixture: f, table: table}}
	o.result.Store(&memsink.Deliver)
	switch table {
	case "outbox_tasks":
		o.events = f.openTasks()
	case "adopted":
		o.events = o.adopt()
	default:
		o.events = f.store
	}
	o.service = o.newService(ops.ServiceConfig{SLAs: []ops.SLA{{Destination: "main", MaxAge: time.Nanosecond}}})
	const poll = 20 * time.Millisecond
	log := slog.New(slog.DiscardHandler)
	if table == "outbox_tasks" {
		type taskTable interface {
			Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
		}
		tasks, err := o.events.(taskTable).Tasks(f.Context(), "main", time.Hour)
		f.check(err)
		w, err := task.New(task.Config{Tasks: tasks, Logger: log, Poll: poll,
			Do: func(context.Context, *store.Task) error { return task.ErrorOf(*o.result.Load()) }})
		f.check(err)
		f.background(w.Run)
		return o
	}
	to := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result { return *o.result.Load() }})
	r := f.steadyRelay(relay.Config{Store: o.events, Logger: log, DuePoll: poll, PollMax: poll, Destinations: []relay.Destination{{
		Name: "main", Sink: to, Retry: relay.Retry{Immediate: -1, Base: time.Hour, Cap: time.Hour}}}})
	f.background(func(ctx context.Context) { _ = r.Run(ctx) })
	if recorded { // with the longest interval, so that only an early sample can report a cause
		recorder, err := ops.NewRecorder(o.service, ops.RecorderConfig{Interval: 5 * time.Minute})
		f.check(err)
		f.background(func(ctx context.Context) { recorder.Run(ctx, r.Health) })
	}
	return o
}

func (o *outage) answer(status sink.Status, class sink.Class, message string) {
	o.result.Store(&sink.Result{Status: status, Class: class, Err: errors.New(message)})
}

func (o *outage) causes() ops.CauseReport {
	o.Helper()
	report, err := o.service.Causes(o.Context(), ops.CausesRequest{})
	o.check(err)
	return report
}

func (o *outage) finding(code string) (f ops.Finding, position int) {
	o.Helper()
	report, err := o.service.Diagnose(o.Context(), ops.DoctorRequest{})
	o.check(err)
	position = slices.IndexFunc(report.Findings, func(f ops.Finding) bool { return f.Code == code })
	if position < 0 {
		o.Fatalf("no finding %s in %+v", code, report.Findings)
	}
	return report.Findings[position], position
}

func (o *outage) wantText(text string, parts ...string) {
	o.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) || strings.Contains(text, responseBody) {
			o.Fatalf("%q lacks %q, or has the response body", text, part)
		}
	}
}

func TestWaitingEventsHaveACauseAndAreRetriedTogether(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"outbox_events", "adopted", "outbox_tasks"} {
		t.Run(table, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				o := newOutage(f, table, false)
				o.answer(sink.Reject, sink.ClassInvalid, "an old failure")
				o.add(1, 1)
				o.await(store.Failed, 1)
				o.answer(sink.Retry, sink.ClassAuth, "the endpoint returned 401 Unauthorized"+responseBody)
				o.add(2, 2) // the first is blocked by the FAILED event, unless it is a task
				blocked := 1
				if table == "outbox_tasks" {
					blocked = 0
				}
				o.await(store.Waiting, 2-blocked)
				o.answer(sink.Retry, sink.ClassNoTarget, "topic orders does not exist")
				o.add(7, 7)
				missing := 7 - 2*blocked
				o.await(store.Waiting, 2-blocked+missing)

				causes := o.causes().Causes
				equal(f, "causes", len(causes), 2)
				equal(f, "events", causes[0].Events, store.Count{N: int64(missing)})
				equal(f, "waiting", causes[0].Waiting, int64(missing))
				o.wantText(causes[0].Text, "no_target: topic orders does not exist", "failing")
				text, hasResponse := strings.CutSuffix(causes[1].Text, responseBody)
				equal(f, "the text has the response", hasResponse, table == "outbox_tasks")
				o.wantText(text+causes[1].Error, "auth: the endpoint returned 401 Unauthorized")
				listed, err := o.service.Events(f.Context(), ops.EventsRequest{Where: causes[0].Where})
				f.check(err)
				equal(f, "events that the filter selects", len(listed.Events), missing)
				failing, position := o.finding("delivery-failing")
				equal(f, "position of the cause", position, 0)
				o.wantText(failing.Message+failing.Fix, "topic orders does not exist", "outrider retry --waiting --destination main --class no_target")
				if table != "adopted" { // it has no creation times
					late, _ := o.finding("sla-exceeded")
					o.wantText(late.Fix, "resolve the finding delivery-failing")
				}

				o.result.Store(&memsink.Deliver)
				result, err := o.service.RetryWaiting(f.Context(), bulkRequester, ops.RetryWaitingRequest{Class: "no_target", Reason: "topic created"})
				f.check(err)
				equal(f, "changed", result.Changed, missing)
				equal(f, "other classes", strings.Join(result.OtherClasses, " "), "auth")
				o.await(store.Published, missing)
				equal(f, "FAILED events", o.inState(store.Failed), 1)
				equal(f, "other waiting events", o.inState(store.Waiting), 2-blocked)
				equal(f, "audit entries", f.count("outbox_audit"), 1)
			})
		})
	}
}

func TestErrorRetriedInMemoryIsACause(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const status = "the endpoint returned 503 Service Unavailable"
		o := newOutage(f, "outbox_events", true)
		o.answer(sink.Retry, sink.ClassThrottled, status+responseBody)
		o.add(60, 60) // too many keys to defer, so they stay claimed
		testkit.Until(f, "the cause is recorded, and old enough for its text to have a duration", func() bool {
			causes := o.causes().Causes
			return len(causes) > 0 && causes[0].InFlight > 0 && causes[0].Seconds >= 1
		})
		c := o.causes().Causes[0]
		equal(f, "the start is exact", c.SinceExact, true)
		o.wantText(c.Text, "throttled: "+status, "failing for ")
		failing, _ := o.finding("delivery-failing")
		o.wantText(failing.Message, status)
		explained, err := o.service.Explain(f.Context(), ops.DiagnosisRequest{ID: c.Row})
		f.check(err)
		o.wantText(explained.Explanations[0].Reasons[0].Text, status, "failing for ")
		equal(f, "samples with the response body", f.count("outbox_samples where measurements like '%ann@%'"), 0)

		o.result.Store(&memsink.Deliver)
		testkit.Until(f, "the events are delivered", func() bool {
			_, err := o.service.RetryWaiting(f.Context(), bulkRequester, ops.RetryWaitingRequest{})
			f.check(err)
			return o.inState(store.Published) == 60
		})
		equal(f, "causes after the recovery", len(o.causes().Causes), 0)
	})
}

func TestUnrecordedCauseIsUnknown(t *testing.T) {
	t.Parallel()
	f := open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db"))
	o := newOutage(f, "outbox_events", false)
	o.answer(sink.NotSent, sink.ClassUnreachable, "connection refused")
	o.add(2000, 2000)
	testkit.Until(f, "the cause is reported as unknown", func() bool { return len(o.causes().Unknown) == 1 })
	unknown, _ := o.finding("cause-unknown")
	o.wantText(unknown.Message, "a relay records no samples")
	late, _ := o.finding("sla-exceeded")
	equal(f, "advises more relays", strings.Contains(late.Fix, "add relays"), false)

	f.exec("drop table outbox_samples")
	o.wantText(o.causes().Unknown[0].Reason, "unknown, because")
}

func TestUnansweredEventsDoNotCallForMoreRelays(t *testing.T) {
	t.Parallel()
	f := open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db"))
	o := &outage{bulkFixture: &bulkFixture{fixture: f, events: f.store}}
	o.service = f.monitored(ops.SLA{Destination: "main", MaxAge: time.Nanosecond})
	f.enqueue(3)
	defer f.recordedRelay(o.service, unresponsiveSink{memsink.New(memsink.Config{})})()
	o.await(store.InHand, 3)
	testkit.Until(f, "doctor blames the destination", func() bool {
		late, _ := o.finding("sla-exceeded")
		equal(f, "advises more relays", strings.Contains(late.Fix, "add relays"), false)
		return late.Because == "receiver-slow"
	})
}

func TestUnsentEventsAreCountedSeparately(t *testing.T) {
	t.Parallel()
	const status = "the endpoint returned 502 Bad Gateway"
	f := open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db"))
	o := newOutage(f, "outbox_events", false)
	const insert = "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values "
	o.answer(sink.Retry, sink.ClassNoTarget, "backing off; last error: "+status)
	f.exec(insert + "('order', 'a', 'Sound', '1'), ('order', 'b', 'Sound', '2')")
	o.await(store.Waiting, 2)
	o.wantText(o.causes().Causes[0].Text, "delivery to main (2 unsent) ", status)
	o.answer(sink.Retry, sink.ClassRefused, status+responseBody+"; last error: quoted")
	f.exec(insert + "('order', 'c', 'Broken', '3')")
	o.await(store.Waiting, 3)

	for _, mask := range []ops.Mask{{}, {All: true}, {Fields: []string{"email"}}} {
		report, err := o.service.Causes(ops.WithMask(f.Context(), mask), ops.CausesRequest{})
		f.check(err)
		equal(f, "causes", len(report.Causes), 1)
		c := report.Causes[0]
		o.wantText(c.Text, "1 event for main (Broken; 2 more unsent) ", "refused: the endpoint returned 502")
		equal(f, "all events", c.Events.N, 3)
		listed, err := o.service.Events(f.Context(), ops.EventsRequest{Where: c.Where})
		f.check(err)
		equal(f, "events that the filter selects", len(listed.Events), 3)
	}
}
