package ops_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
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

// queryFixture has seven rows and no running relay: 1 is published, 2 to 4 are
// FAILED, 5 and 6 wait for 2, and 7 is not matched.
type queryFixture struct {
	*fixture
	service *ops.Service
}

func newQueryFixture(f *fixture) queryFixture {
	const insert = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, headers) values `
	f.exec(insert + `('order', 'a', 'Placed', '{"email":"x"}', '{"tenant":"acme"}'), ('order', 'a', 'Bad', '{}', '{}'),
		('order', 'b *', 'Bad', '{}', '{}'), ('user', 'c', 'Slow', '{}', '{}'), ('order', 'a', 'Paid', '{}', '{}'),
		('order', 'a', 'Paid', '{}', '{}'), ('order', 'd', 'Internal', '{}', '{}')`)
	match := func(r *outrider.Record) bool { return r.Type != "Internal" }
	service, err := ops.NewService(ops.ServiceConfig{
		Store: f.store, DB: f.db, Dialect: f.dialect, Matches: map[string]func(*outrider.Record) bool{"main": match},
	})
	f.check(err)
	q := queryFixture{f, service}
	equal(f, "reason before the first relay", q.explain("1").Reasons[0].Code, "no_relay")
	out := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
		if class, ok := map[string]sink.Class{"Bad": sink.ClassInvalid, "Slow": sink.ClassTimeout}[m.Type]; ok {
			return sink.Result{Status: sink.Reject, Class: class, Err: fmt.Errorf("event %s: \"no\",\nrow %s", m.ID, m.Row)}
		}
		return memsink.Deliver
	}})
	r := f.steadyRelay(relay.Config{Store: f.store, Logger: slog.New(slog.DiscardHandler),
		Destinations: []relay.Destination{{Name: "main", Sink: out, Match: match}}})
	stop := f.background(func(ctx context.Context) { _ = r.Run(ctx) })
	testkit.Until(f, "the events are settled", func() bool { return q.rows("state:published,failed,excluded") == "12347" })
	equal(f, "reason with a relay", q.explain("5").Reasons[0].Code, "blocked")
	stop()
	return q
}

func joinEventRows(events []ops.Event) (rows string) {
	for _, e := range events {
		rows += e.Row
	}
	return rows
}

func (q queryFixture) page(r ops.EventsRequest) ops.EventPage {
	q.Helper()
	page, err := q.service.Events(q.Context(), r)
	q.check(err)
	return page
}

func (q queryFixture) rows(where string) string {
	q.Helper()
	return joinEventRows(q.page(ops.EventsRequest{Where: where}).Events)
}

func (q queryFixture) explain(id string) ops.Explanation {
	q.Helper()
	r, err := q.service.Explain(q.Context(), ops.DiagnosisRequest{ID: id})
	q.check(err)
	return r.Explanations[0]
}

func TestQueries(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		q := newQueryFixture(f)
		q.checkFilters()
		q.checkPaging()
		q.checkFailures()
		q.checkKeys()
		q.checkExplanations()
		q.checkErrors()
		q.checkTrace()
	})
}

func (q queryFixture) checkFilters() {
	for where, want := range map[string]string{
		"": "1234567", "state:failed type:B*": "23", "state:published": "1", "state:excluded": "7", "!state:failed key:a": "156",
		`key:"b *"`: "3", `key:"\x00"`: "", "header.tenant:acme": "1", "error:timeout": "4", "id:3..5": "345", "id:unknown": "",
		"id:6,99," + strings.ToUpper(q.explain("2").Event.EventID): "26", "since:1d aggregate:user": "4", "until:1d": "",
		"failed:1h..": "234", "state:failed state:pending": "", "created:1000-01-01..9999-01-01 id:..2": "12",
	} {
		equal(q.fixture, where, q.rows(where), want)
	}
	page, err := q.service.Rows(q.Context(), ops.RowsRequest{State: "excluded"})
	q.check(err)
	equal(q.fixture, "excluded rows", joinEventRows(page.Events), "7")
}

func (q queryFixture) checkPaging() {
	for descending, want := range map[bool]string{false: "12 35 67 35 12", true: "76 53 21 53 76"} {
		var pages []string
		read := func(cursor string) ops.EventPage {
			page := q.page(ops.EventsRequest{Where: "!type:Slow", Limit: 2, Descending: descending, Cursor: cursor})
			pages = append(pages, joinEventRows(page.Events))
			return page
		}
		last := read(read(read("").Next).Next)
		first := read(read(last.Previous).Previous)
		equal(q.fixture, "pages", strings.Join(pages, " "), want)
		equal(q.fixture, "cursors beyond the ends", first.Previous+last.Next, "")
	}
}

func (q queryFixture) checkFailures() {
	for by, want := range map[string]string{
		"": "23 data, 4 transient", "Type, class": "23 data, 4 transient", "destination": "234 mixed", "aggregate": "3 data, 2 data, 4 transient",
	} {
		for _, where := range []string{"", "since:1d"} { // counted by the database, and scanned
			r, err := q.service.Failures(q.Context(), ops.FailuresRequest{By: by, Where: where})
			q.check(err)
			var groups []string
			for _, g := range r.Groups {
				rows := q.rows(g.Where)
				equal(q.fixture, g.Where, fmt.Sprint(g.Count.N, g.Trend), fmt.Sprint(len(rows), "new"))
				groups = append(groups, rows+" "+g.Advice.Category)
			}
			equal(q.fixture, "groups by "+by, strings.Join(groups, ", "), want)
		}
	}
}

func (q queryFixture) checkKeys() {
	blocked, err := q.service.BlockedKeys(q.Context(), ops.BlockedKeysRequest{})
	q.check(err)
	equal(q.fixture, "blocked keys", len(blocked.Keys), 1)
	k := blocked.Keys[0]
	equal(q.fixture, "head, count and queue", fmt.Sprintln(k.Head.Row, k.Behind.N, q.rows(k.Where)), "2 2 56\n")

	for id, want := range map[string]string{"1": ` {"email":"[masked]"} 25`, "5": "12 {} 6"} {
		r, err := q.service.Event(q.Context(), ops.EventRequest{ID: id, Neighbors: 2, Mask: ops.Mask{Fields: []string{"email"}}})
		q.check(err)
		e := r.Events[0]
		equal(q.fixture, "event and neighbors", joinEventRows(e.Before)+" "+e.Payload.Text+" "+joinEventRows(e.After), want)
	}
}

func (q queryFixture) checkExplanations() {
	_, err := q.service.PauseDestination(q.Context(), ops.Actor{Name: "oncall"}, ops.PauseRequest{Destination: "main", Reason: "upgrade"})
	q.check(err)
	for id, want := range map[string]string{
		"1": "published duplicates", "2": "failed safe", "4": "failed may_duplicate", " 6\n": "no_relay paused blocked unnecessary", "7": "excluded safe",
	} {
		x, got := q.explain(id), ""
		for _, r := range x.Reasons {
			got += r.Code + " "
		}
		equal(q.fixture, "explanation of "+id, got+x.Resend.Verdict, want)
	}
	_, err = q.service.ResumeDestination(q.Context(), ops.Actor{Name: "oncall"}, ops.PauseRequest{Destination: "main", Reason: "done"})
	q.check(err)
}

func (q queryFixture) checkErrors() {
	cursor := q.page(ops.EventsRequest{Limit: 1}).Next
	for _, r := range []ops.EventsRequest{{Where: "state:"}, {Where: "destination:mian"}, {Where: "id:a..b"}, {Limit: 1001}, {Cursor: cursor[:len(cursor)-1]}} {
		if _, err := q.service.Events(q.Context(), r); !errors.Is(err, ops.ErrInvalid) {
			q.Errorf("%+v: %v", r, err)
		}
	}
	for _, id := range []string{"99", "", "\xff"} {
		if _, err := q.service.Trace(q.Context(), ops.DiagnosisRequest{ID: id}); !errors.Is(err, ops.ErrNotFound) {
			q.Errorf("ID %q: %v", id, err)
		}
	}
}

func (q queryFixture) checkTrace() {
	actor := ops.Actor{Name: "oncall"}
	preview, err := q.service.Preview(q.Context(), actor, ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "row:4"})
	q.check(err)
	op, err := q.service.StartOperation(q.Context(), actor, ops.StartRequest{Token: preview.Token, Reason: "repaired"})
	q.check(err)
	r, err := relay.New(patient.Relay(relay.Config{Store: q.store, Logger: slog.New(slog.DiscardHandler),
		Destinations: []relay.Destination{{Name: "main", Sink: memsink.New(memsink.Config{})}}}))
	q.check(err)
	runner, err := ops.NewRunner(q.service, ops.RunnerConfig{LeaseTTL: time.Hour})
	q.check(err)
	defer q.background(func(ctx context.Context) { _ = r.Run(ctx) })()
	defer q.background(func(ctx context.Context) { _, _ = runner.RunOperation(ctx, op.ID) })()
	testkit.Until(q, "the event is redriven", func() bool { return q.rows("row:4 state:published") == "4" })

	traces, err := q.service.Trace(q.Context(), ops.DiagnosisRequest{ID: "4"})
	q.check(err)
	var steps []string
	for _, s := range traces.Traces[0].Steps {
		steps = append(steps, s.Kind+":"+s.Class+s.Actor)
	}
	equal(q.fixture, "has batches", slices.Contains(steps, "batch:"), true)
	equal(q.fixture, "steps", strings.ReplaceAll(strings.Join(steps, " "), "batch: ", ""), "enqueued: attempt:timeout operation:oncall state:")
}
