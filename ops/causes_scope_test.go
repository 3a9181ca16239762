package ops

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
)

func TestOthersAreAcceptedOnlyWithARecord(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for name, c := range map[string]struct {
		began, sampled time.Duration // ago
		published      int64
		relay, breaker string
		want           bool
	}{
		"a recent delivery":        {time.Hour, 30 * time.Second, 1, "a", "", true},
		"no delivery":              {time.Hour, 0, 0, "a", "", false},
		"an old delivery":          {time.Hour, 2 * time.Minute, 1, "a", "", false},
		"perhaps before the error": {10 * time.Second, 0, 1, "a", "", false},
		"by an unaffected relay":   {time.Hour, 0, 1, "b", "", false},
		"before a complete outage": {time.Hour, 0, 1, "a", "open", false},
	} {
		samples := []timeseries.Sample{{End: now.Add(-c.sampled), Span: 15 * time.Second, Relay: c.relay,
			Destinations: map[string]timeseries.Measurement{"main": {Published: c.published, Breaker: timeseries.Breaker{State: c.breaker}}}}}
		r := processReports{samples: samples, history: samples, now: now}
		if got := r.acceptsOthers(Cause{Destination: "main", Since: now.Add(-c.began)}, []string{"a"}); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestDestinationThatAcceptsOthersIsNotCalledDown(t *testing.T) {
	t.Parallel()
	for _, c := range []Cause{
		{Class: "unreachable", Error: "the endpoint returned 502 Bad Gateway"},
		{Class: "unreachable", Error: "NOT_ENOUGH_REPLICAS", hint: "check the partition"},
		{Class: "refused", Error: "the endpoint returned 500 Internal Server Error"},
		{Class: "timeout", Error: "no response"},
	} {
		c.OthersAccepted = true
		a := causeAdvice(c, nil)
		if text := strings.ToLower(a.Text + a.Remedy); strings.Contains(text, "restore") || strings.Contains(text, "is down") || !strings.Contains(text, "accepts other events") {
			t.Errorf("%s: got %q", c.Error, text)
		}
	}
}

func TestOutageEndsOnlyWithALaterSuccess(t *testing.T) {
	t.Parallel()
	const refused = "dial tcp 127.0.0.1:1: connect: connection refused"
	now := time.Now()
	for name, c := range map[string]struct {
		err            string
		success        time.Duration // after the failure
		relay, breaker string
		want           bool
	}{
		"a later success":          {refused, time.Second, "a", "", true},
		"masked":                   {errtext.Summary(refused), time.Second, "a", "", true},
		"an earlier success":       {refused, -time.Second, "a", "", false},
		"by an unaffected relay":   {refused, time.Second, "b", "", false},
		"down again":               {refused, time.Second, "a", "open", false},
		"the handler's connection": {errtext.Summary("the handler deferred the task: " + refused), time.Second, "a", "", false},
		"a response":               {"the endpoint returned 502 Bad Gateway", time.Second, "a", "", false},
		"perhaps a crash":          {"connection lost before the response: tls: bad record", time.Second, "a", "", false},
	} {
		samples := []timeseries.Sample{{Relay: c.relay,
			Destinations: map[string]timeseries.Measurement{"main": {LastDelivery: now.Add(c.success), Breaker: timeseries.Breaker{State: c.breaker}}}}}
		r := processReports{samples: samples, history: samples}
		for _, class := range []string{"unreachable", "deferred"} { // of an event, and of a task
			if got := r.hasReconnected(Cause{Destination: "main", Class: class, Error: c.err, LastSeen: now}, []string{"a"}); got != c.want {
				t.Errorf("%s, %s: got %v", name, class, got)
			}
		}
	}
}

func TestEndedOutageNeedsNoRepairAndHidesNoError(t *testing.T) {
	t.Parallel()
	c := Cause{Ended: true, Class: "unreachable", Error: "connection refused", Backoff: true, Until: time.Now().Add(time.Hour)}
	c.Events.N = 3
	c.Advice = causeAdvice(c, nil)
	f := c.finding(true).completed()
	if f.Severity != SeverityInfo || !strings.Contains(f.Message, "outage that has ended") || !strings.HasPrefix(f.Fix, "nothing; to end the wait") {
		t.Errorf("got %+v", f)
	}
	if largerCause(Cause{}, c) >= 0 {
		t.Error("the ended outage precedes a current error")
	}
}
