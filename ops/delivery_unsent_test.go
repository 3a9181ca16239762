package ops_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

var unprocessable = sink.Result{Status: sink.Reject, Class: sink.ClassRefused, Err: errors.New("the endpoint returned 422")}

// addOnKey enqueues three events of one key.
func (l *ledgerFixture) addOnKey() {
	l.add("First", "Second", "Third")
	l.exec(`update ` + l.table + ` set aggregate_id = 'k'`)
}

// relayTo runs a relay that soon treats a message as slow.
func (l *ledgerFixture) relayTo(out sink.Sink) (stop func()) {
	const soon = 20 * time.Millisecond
	r, err := relay.New(patient.Relay(relay.Config{Store: l.events, Logger: slog.New(slog.DiscardHandler), DuePoll: soon, PollMax: soon,
		Destinations: []relay.Destination{{Name: "main", Sink: out, SlowAfter: soon}}}))
	l.check(err)
	return l.background(func(ctx context.Context) { _ = r.Run(ctx) })
}

func (l *ledgerFixture) explain(row string) ops.Explanation {
	l.Helper()
	x, err := l.service.Explain(l.Context(), ops.DiagnosisRequest{ID: row})
	l.check(err)
	return x.Explanations[0]
}

// awaitVerdicts waits until the three events have these states and answers to "was it delivered?".
func (l *ledgerFixture) awaitVerdicts(want string) {
	l.Helper()
	last := ""
	testkit.Until(l, want, func() bool {
		var got []string
		for _, row := range []string{"1", "2", "3"} {
			x := l.explain(row)
			got = append(got, x.Event.State+" "+x.Resend.Delivered)
		}
		if text := strings.Join(got, ", "); text != last {
			last = text
			l.Log(text)
		}
		return last == want
	})
}

const behindSlowEvent = "PUBLISHING maybe, PENDING maybe, PENDING maybe"

func TestEventBehindASlowFailureWasNotDelivered(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		answers := make(chan sink.Result, 1)
		l.addOnKey()
		defer l.relayTo(memsink.New(memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, _ sink.Message) (r sink.Result) {
			select {
			case r = <-answers:
			case <-ctx.Done():
			}
			return r
		}}))()
		defer close(answers)
		l.awaitVerdicts(behindSlowEvent)
		answers <- unprocessable
		l.awaitVerdicts("FAILED no, PENDING no, PENDING no")
		equal(l.fixture, "listed as unknown", len(l.list("delivery:unknown")), 0)
		if reasons := fmt.Sprint(l.explain("2").Reasons); strings.Contains(reasons, "Last error") || !strings.Contains(reasons, "The last error of row 1") {
			l.Errorf("the blocked event has the reasons %s", reasons)
		}
	})
}

// pipelinedSink reports the results of a key one at a time, after it has accepted all of its messages.
type pipelinedSink struct {
	sink.Sink
	answers chan sink.Result
}

func (pipelinedSink) Capabilities() sink.Capabilities {
	return sink.Capabilities{Order: true, OrderInFlight: true, Partitioned: true}
}

func (s pipelinedSink) Publish(_ context.Context, b sink.Batch) {
	b.Accepted()
	for i := range b.Messages {
		b.Report(i, <-s.answers)
	}
}

func TestOnlyTheUnsentEventsOfASlowBatchWereNotDelivered(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		out := pipelinedSink{memsink.New(memsink.Config{}), make(chan sink.Result, 1)}
		l.addOnKey()
		defer l.relayTo(out)()
		defer close(out.answers)
		l.awaitVerdicts(behindSlowEvent)
		out.answers <- unprocessable
		l.awaitVerdicts("FAILED no, PENDING maybe, PENDING maybe") // the claim is now settled completely
		out.answers <- memsink.Deliver
		out.answers <- sink.Result{Status: sink.NotSent, Class: sink.ClassHeld, Err: sink.ErrHeld}
		l.awaitVerdicts("FAILED no, PENDING maybe, PENDING no")
	})
}

func TestShutdownDuringAnOutageLeavesEventsUndelivered(t *testing.T) {
	eachKindOfTable(t, func(l *ledgerFixture) {
		var attempts atomic.Int64
		out := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
			attempts.Add(1)
			return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: errors.New("connection refused")}
		}})
		l.addOnKey()
		for range 2 { // the second relay claims the first event as a retry
			before := attempts.Load()
			stop := l.relayTo(out)
			testkit.Until(l, "the relay has tried to connect", func() bool { return attempts.Load() > before+2 })
			stop()
			l.awaitVerdicts("WAITING no, PENDING no, PENDING no")
		}
	})
}
