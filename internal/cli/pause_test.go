package cli

import (
	"strings"
	"testing"
)

func (p retentionRelay) waitUntilPaused(t *testing.T) {
	t.Helper()
	until(t, "the relay pauses", func() bool {
		_, body := get(t, p.url+"/readyz")
		return strings.Contains(body, "destination orders is paused")
	})
}

func TestPause(t *testing.T) {
	t.Parallel()
	onRetentionDatabases(t, func(t *testing.T, r *retentionDB) {
		file := r.config(t, "")
		first := startRetentionRelay(t, file)
		wantFailure(t, exitFailed, "migrate up --set ops", "pause", "orders", "--db", r.owner)
		r.migrate(t, "ops")
		r.grant(t, "select", "outbox_pauses")
		wantFailure(t, exitFailed, "available destinations: orders", "pause", "order", "--db", r.owner)
		for range 2 {
			mustRun(t, "pause", "orders", "--reason", "broker upgrade", "--db", r.owner)
		}
		r.wantCount(t, "outbox_audit", 1)
		first.waitUntilPaused(t)

		enqueue(t, r.owner, 40)
		second := startRetentionRelay(t, file)
		second.waitUntilPaused(t)
		sent := func() float64 { return first.metric(t, "events_total") + second.metric(t, "events_total") }
		first.waitForMetric(t, "pending_events", 40)
		if n := sent(); n != 0 {
			t.Fatalf("%v events were sent during the pause", n)
		}

		mustRun(t, "resume", "orders", "--db", r.owner)
		until(t, "all events are sent", func() bool { return sent() == 40 })
		r.wantCount(t, "outbox_audit", 2)
		first.stop(t)
		second.stop(t)
	})
}
