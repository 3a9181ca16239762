package ops

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/store"
)

func TestRepeatedIDs(t *testing.T) {
	t.Parallel()
	event := func(row, id, eventType, key string) store.Scanned {
		return store.Scanned{Entry: store.Entry{Row: row, EventID: id, Type: eventType, Key: key}}
	}
	placed := event("1", "x", "OrderPlaced", "7")
	for other, want := range map[*store.Scanned]int{
		new(event("2", "x", "OrderCanceled", "7")): 1,
		new(event("2", "x", "OrderPlaced", "8")):   1,
		new(event("2", "x", "OrderPlaced", "7")):   0, // a true duplicate
		new(event("2", "y", "OrderCanceled", "7")): 0,
	} {
		if got := repeatedIDs("crm", []store.Scanned{*other, placed}); len(got) != want {
			t.Errorf("%+v: got %v, want %d findings", other.Entry, got, want)
		}
	}
}

func TestBriefKeepsTheTextOfUsers(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{
		`delivery to db was paused by root just now (deploy; don't resume before 5pm)`,
		`tasks in group "a; \"b\"; c" are held`,
		`the relay's role cannot read it`,
	} {
		if got, _ := (Finding{Message: cause + "; it's a detail (no. 1)"}).Brief(); got != cause {
			t.Errorf("got %q, want %q", got, cause)
		}
	}
}

func TestBriefKeepsAllStatements(t *testing.T) {
	t.Parallel()
	const grants = "GRANT SELECT, TRIGGER ON shop.* TO app; GRANT SELECT, INSERT, UPDATE ON outbox.* TO app;"
	for _, fix := range []string{
		"as an administrator, run: CREATE USER app ACCOUNT LOCK; " + grants,
		"this deletes nothing; as the table's owner, run: " + grants,
	} {
		if _, got := (Finding{Fix: fix}).Brief(); got != fix {
			t.Errorf("got %q, want %q", got, fix)
		}
	}
}

func TestMinAgeIsNamed(t *testing.T) {
	t.Parallel()
	now := time.Now()
	scheduled := func(reason string, age time.Duration) store.Scanned {
		return store.Scanned{Entry: store.Entry{State: store.Scheduled, Reason: reason, CreatedAt: now.Add(-age), DueIn: time.Hour - age}}
	}
	page := store.ScanPage{Now: now, Events: []store.Scanned{scheduled(store.ReasonMinAge, time.Second), scheduled("", time.Minute)}}
	if got := heldByMinAge("crm", page); len(got) != 0 {
		t.Errorf("got %v for a new event and a delayed one", got)
	}
	page.Events = append(page.Events, scheduled(store.ReasonMinAge, time.Minute), scheduled(store.ReasonMinAge, 12*time.Minute))
	if got, want := heldByMinAge("crm", page), "2 events for crm wait on min_age: 1 hour"; len(got) != 1 || got[0].Message != want {
		t.Errorf("got %v, want %q", got, want)
	}
}

func TestAdviceFitsTheError(t *testing.T) {
	t.Parallel()
	template, err := route.ParseTemplate("t.{header.tenant}")
	if err != nil {
		t.Fatal(err)
	}
	_, missing := template.Expand(&outrider.Record{})
	for _, test := range []struct{ class, message, want string }{
		{"no_target", missing.Error(), "a retry fails again"},
		{"no_target", "topic orders does not exist", "Create it"},
		{"auth", "dial tcp 10.0.0.1:80: 10.0.0.1: address is not public and not in the allow list", "private address"},
		{"auth", "the endpoint returned 403 Forbidden", "credentials"},
		{"refused", "the endpoint returned 409 Conflict", "discard it"},
		{"timeout", "the endpoint returned 504 Gateway Timeout", "proxy's timeout"},
		{"claim_rejected", "invalid input syntax for type json", "could not be read or updated"},
	} {
		if got := adviceFor(&store.Entry{State: store.Failed, Class: test.class, Message: test.message}); !strings.Contains(got.Text, test.want) {
			t.Errorf("%s: got %q, want %q", test.message, got.Text, test.want)
		}
	}
}

func TestVerdictInventsNoFailure(t *testing.T) {
	t.Parallel()
	if got := resendByDelivery(&store.Entry{State: store.Discarded, Task: &store.TaskDetails{}}, false); strings.Contains(got.Text, "failed") {
		t.Errorf("got %q for a task that was canceled before its first attempt", got.Text)
	}
}

func TestSkippedOccurrencesFollowFromTheRunningTask(t *testing.T) {
	t.Parallel()
	skipping := Finding{Code: "schedule-skipping", Type: "Import"}
	for taskType, want := range map[string]bool{"Import": true, "Export": false} {
		if got := skipping.followsFrom(Finding{Code: "task-running-long", Type: taskType}); got != want {
			t.Errorf("%s: got %v, want %v", taskType, got, want)
		}
	}
}

func TestOnlyFailuresLeadToAdviceToDiscard(t *testing.T) {
	t.Parallel()
	for waiting, want := range map[int64]bool{0: false, 1: true} {
		d := DestinationStatus{Name: "orders", BlockedKeys: store.Count{N: 1}, OldestBlockedSeconds: 5 * 3600, Publishing: store.Count{N: 1}, Waiting: store.Count{N: waiting}}
		reasons := Overview{}.backlogReasons(d)
		if len(reasons) != 1 || strings.Contains(reasons[0].Fix, "discard") || strings.Contains(reasons[0].Message, "blocked for") != want {
			t.Errorf("with %d events that wait for a retry: %+v", waiting, reasons)
		}
		d.Failed.N = 1
		if blocked := (Overview{}).backlogReasons(d)[1]; !strings.Contains(blocked.Fix, "discard only the FAILED") {
			t.Errorf("with a FAILED event: %+v", blocked)
		}
	}
}

func TestFindingQuotesOnlyARecordedError(t *testing.T) {
	t.Parallel()
	failed := store.Count{N: 2}
	for recorded, want := range map[string]string{
		"":         "2 events have failed",
		"no stock": "2 events have failed; row 7 has the error no stock",
	} {
		o := Overview{Failures: FailureReport{Groups: []FailureGroup{{Count: failed, Row: "7", Message: recorded}}}}
		if got := o.describeFailures(Finding{Message: "2 events have failed"}, failed).Message; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
