package cause

import (
	"slices"
	"testing"
	"time"
)

func TestSummary(t *testing.T) {
	t.Parallel()
	const unavailable = "the endpoint returned 503 Service Unavailable"
	for message, want := range map[string]string{
		unavailable + `: {"email": "ann@example.com"}`:          unavailable,
		unavailable + ": busy" + LastError + "ann@example.com":  unavailable,
		"not sent" + LastError + unavailable + ": busy":         unavailable,
		"not sent" + LastError + "paused" + LastError + "a\n b": "a b",
		httpMalformed + `: "` + unavailable + ` ann"`:           httpMalformed,
		"topic orders: it does not exist":                       "topic orders: it does not exist",
	} {
		if got := Summary(message); got != want {
			t.Errorf("Summary(%q) = %q, want %q", message, got, want)
		}
	}
	if ID("read tcp 10.0.0.1:4001: reset") != ID("read tcp 10.0.0.1:4002: reset") {
		t.Error("a port number changes the ID")
	}
	if ID("the endpoint returned 520") == ID("the endpoint returned 521") {
		t.Error("two statuses have one ID")
	}
}

func TestTrackerFollowsRows(t *testing.T) {
	t.Parallel()
	var tracker Tracker
	tracker.Fail(Failure{Row: "1", Message: "busy", InMemory: true}, time.Second)
	tracker.Fail(Failure{Row: "1", Message: "busy", InMemory: true}, 2*time.Second)
	tracker.Fail(Failure{Row: "2", Message: "busy", Due: time.Hour}, 3*time.Second)
	tracker.Fail(Failure{Row: "3", Message: "denied"}, 4*time.Second)
	got := tracker.Series(5 * time.Second)
	if len(got) != 2 || got[0].Error != "busy" || got[0].First != time.Second || got[0].Rows != 2 || !slices.Equal(got[0].Examples, []string{"1"}) {
		t.Fatalf("series: %+v", got)
	}
	if _, summary, _ := tracker.Latest(); summary != "denied" {
		t.Errorf("the latest failure is %q", summary)
	}
	if got = tracker.Series(30 * time.Minute); len(got) != 1 || got[0].Rows != 1 || got[0].InMemory != 0 {
		t.Fatalf("only the row that is not due should remain: %+v", got)
	}
	tracker.Finish("2")
	if tracker.Active() || len(tracker.Series(30*time.Minute)) != 0 {
		t.Error("a series outlives its rows")
	}
}

func TestExamplesPreferRowsThatWereSent(t *testing.T) {
	var tracker Tracker
	for i, message := range []string{"backing off" + LastError + "reset", "reset"} {
		tracker.Fail(Failure{Row: message, Message: message, InMemory: true}, 0)
		if s := tracker.Series(0)[0]; s.InMemory != i+1 || s.Unsent != 1 || len(s.Examples) != 1 || s.Examples[0] != message {
			t.Errorf("after %q: got %+v", message, s)
		}
	}
}
