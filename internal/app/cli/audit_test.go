package cli

import (
	"regexp"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestAuditRetry(t *testing.T) {
	t.Parallel()
	onRedriveDatabases(t, func(t *testing.T, r *redriveDB) {
		r.fail(5)
		r.run(exitOK, "skip", "1")
		r.perform("restore", "--all")
		r.expect(exitFailed, "no FAILED event blocks", "skip", "--key", "k1")
		r.run(exitOK, "skip", "--key", "k2")

		// The change is rolled back if its entry cannot be written.
		r.exec(t, "update outbox_audit_head set entries = entries - 1")
		r.expect(exitFailed, "write the audit log", "skip", "3")
		r.expect(exitFailed, "inconsistent", "audit", "verify")
		r.exec(t, "update outbox_audit_head set entries = entries + 1")

		r.run(exitOK, "retry", "--all", "--yes", "--reason", "topic created")
		e := resultOf[ops.AuditPage](r, "audit", "list").Entries[0]
		want := ops.AuditRecord{Action: "retry", Outcome: "done", Reason: "topic created", Destination: "orders",
			Count: 4, FirstRow: "1", LastRow: "5", Oldest: e.Oldest, Newest: e.Newest, Detail: "rows 1,3,4,5"}
		if e.AuditRecord != want || e.Actor.Name != "oncall" || e.Oldest.IsZero() || e.Newest.Before(e.Oldest) {
			t.Fatalf("got %+v, want %+v", e, want)
		}
		r.wantCount(t, "outbox_audit where action = 'skip'", 2)
		r.expect(exitOK, "head: "+e.Hash, "audit", "verify")
	})
}

func TestAuditRetire(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "postgres"))
	r.fail(1)
	r.stopRelay()
	r.on = []string{"--db", r.owner}
	r.run(exitOK, "rebase", "--dry-run")
	r.run(exitOK, "retire", "orders", "--dry-run")
	r.wantCount(t, "outbox_audit", 0)
	r.run(exitOK, "rebase", "--force", "--reason", "restored")
	r.run(exitOK, "retire", "orders", "--yes", "--reason", "unused")
	for action, reason := range map[string]string{"rebase": "restored", "retire": "unused"} {
		got := resultOf[ops.AuditPage](r, "audit", "list", "--action", action).Entries
		if len(got) != 2 || got[1].Outcome != "started" || got[0].Outcome != "done" || got[0].Reason != reason {
			t.Errorf("%s: %+v", action, got)
		}
	}
}

func TestSkipOnlyPreviewed(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "sqlite"))
	r.run(exitOK, "migrate", "down", "--set", "ops")
	r.fail(1)
	previewed := regexp.MustCompile(`--previewed (\S+),`).FindStringSubmatch(r.run(exitFailed, "skip", "--all", "--class", "refused"))
	r.fail(2)
	confirm := []string{"skip", "--all", "--class", "refused", "--yes", "--previewed", previewed[1], "--reason", "obsolete"}
	r.expect(exitOK, "the reason was not recorded", confirm...)
	r.expect(exitRefused, "have changed", confirm...)
	if got := r.failed(); got != 2 {
		t.Fatalf("%d events are still FAILED, want 2", got)
	}
}

func TestOlderOpsTablesDoNotBypassThePolicy(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "sqlite"))
	r.fail(1)
	direct := r.on
	r.configure("approval: {verbs: [discard]}", "")
	r.token("discard", "--all")
	r.on = direct
	r.run(exitOK, "migrate", "down", "--set", "ops", "--to", "6")
	r.run(exitFailed, "skip", "1")
	r.run(exitOK, "migrate", "up", "--set", "ops")
	r.run(exitRefused, "skip", "1")
	r.run(exitOK, "retry", "1")
	r.wantCount(t, "outbox_audit where action = 'retry'", 1)
}
