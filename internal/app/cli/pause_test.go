package cli

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/buildinfo"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func (p retentionRelay) waitUntilPaused(t *testing.T) {
	t.Helper()
	testkit.Until(t, "the relay pauses", func() bool {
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
		r.grant(t, "select, insert, delete", "outbox_samples")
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
		testkit.Until(t, "all events are sent", func() bool { return sent() == 40 })
		r.wantCount(t, "outbox_audit", 2)
		first.stop(t)
		second.stop(t)
	})
}

func wantTexts(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Errorf("%q is missing:\n%s", text, out)
		}
	}
}

func TestPauseNamesARelayThatCannotReadIt(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := newRetentionDB(t, kind)
			r.migrate(t, "ops")
			r.grant(t, "select, insert, delete", "outbox_samples")
			p := startRetentionRelay(t, r.config(t, ""))
			testkit.Until(t, "the version is recorded", func() bool {
				return strings.Contains(mustRun(t, "status", "--db", r.owner), "  "+buildinfo.Version()+"  ")
			})
			const doubt = "has not confirmed the pause and may still be sending: its role cannot read outbox_pauses"
			wantTexts(t, mustRun(t, "pause", "orders", "--db", r.owner), "the pause is not confirmed", doubt)
			wantTexts(t, mustRun(t, "status", "--db", r.owner), doubt)
			wantTexts(t, call(t, nil, "doctor", "--db", r.owner), "pause-unconfirmed", doubt, "outrider resume orders --db ")

			r.grant(t, "select", "outbox_pauses")
			testkit.Until(t, "the relay confirms", func() bool {
				return strings.Contains(mustRun(t, "pause", "orders", "--db", r.owner), "was already paused\nconfirmed by relay ")
			})
			p.stop(t)
		})
	}
}

func TestPauseBeforeTheFirstRun(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "ops")
	enqueue(t, r.owner, 5)
	file := r.config(t, "")
	wantTexts(t, mustRun(t, "pause", "orders", "-c", file), "destination orders paused", "no relay is running")
	p := startRetentionRelay(t, file)
	p.waitUntilPaused(t)
	p.waitForMetric(t, "pending_events", 5)
	if n := p.metric(t, "events_total"); n != 0 {
		t.Errorf("%v events were sent", n)
	}
	p.stop(t)
}
