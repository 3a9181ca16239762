package embedded

import (
	"strings"
	"testing"
)

// An event that a slow relay sends after the next test has begun does not belong to that test.
func TestRecorderHidesLateEventsOfEarlierTests(t *testing.T) {
	var messages strings.Builder
	out := &output{w: &messages}
	r := &recorder{out: out, log: out.logger("info", func(text string) string { return text })}
	want := func(prefix, text string) {
		t.Helper()
		if got := messages.String(); !strings.HasPrefix(got, prefix) || !strings.Contains(got, text) || strings.Count(got, "\n") != 1 {
			t.Errorf("want one %s message with %s, got %q", prefix, text, got)
		}
		messages.Reset()
	}

	r.record(`{"id":"a"}`)
	want("sent", `"a"`)
	r.endWait(true, map[rowKey]string{{"event", "2", "b"}: "pending"})
	want("warn", "events=1")
	r.record(`{"id":"b"}`)
	want("warn", "events=1")

	// A test sees its own event even after a wait for it has timed out.
	r.endWait(false, map[rowKey]string{{"event", "3", "c"}: "pending"})
	r.record(`{"id":"c"}`)
	want("sent", `"c"`)

	// A later test can use the ID again.
	r.endWait(false, nil)
	r.endWait(true, nil)
	r.record(`{"id":"b"}`)
	want("sent", `"b"`)
}
