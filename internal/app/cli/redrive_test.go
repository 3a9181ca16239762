package cli

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestRedrive(t *testing.T) {
	t.Parallel()
	onRedriveDatabases(t, func(t *testing.T, r *redriveDB) {
		r.fail(2)
		token, stale := r.token("redrive", "--where", "type:Order*"), r.token("discard", "--all")
		r.fail(3)
		r.expect(exitUsage, "not for discard", "discard", "--token", token, "--reason", "x")
		for range 2 {
			r.expect(exitOK, "2 of 2 succeeded", "redrive", "--token", token, "--reason", "fixed\x1b[2J", "--ticket", "INC-1")
			r.wantAttempts("1", "2")
		}
		r.expect(exitRefused, "stale", "discard", "--token", stale, "--reason", "x")
		r.expect(exitOK, "INC-1", "audit", "list", "--operation", token)
		r.expect(exitOK, token, "ops", "list")

		r.perform("discard", "--ids-file", r.file("\uFEFF# rows\r\n\"3\",\r\n\r\n 4"))
		r.expect(exitFailed, "outrider restore --where id:3", "retry", "3")
		r.perform("restore", "--where", "id:3")
		r.perform("redrive", "--where", "id:3", "--payload-file", r.file("300"))
		r.perform("redrive", "--where", "key:k5", "--reroute", "elsewhere")
		r.perform("replay", "--where", "id:1")
		r.wantAttempts("1", "1", "2", "300", "5")
		r.wantCount(t, "outbox_events where payload = '3'", 1)
		r.expect(exitOK, "intact", "audit", "verify")
	})
}

func TestUnarchive(t *testing.T) {
	t.Parallel()
	onRedriveDatabases(t, func(t *testing.T, r *redriveDB) {
		r.allowRetention(t)
		r.grantBlock(t, "postgres-replay-archive", "mysql-replay-archive")
		r.fail(2)
		r.perform("redrive", "--all")
		waitForExpiry(t, r.configure("", "published: 1s, ARCHIVE"), 2)
		r.run(exitOK, "cleanup", "run")
		r.wantCount(t, "outbox_events", 0)
		if out := r.run(exitOK, "list", "--where", "key:k2"); !strings.Contains(out, "outrider replay --from-archive --where key:k2 --dry-run") {
			t.Errorf("list does not lead to the archive: %v", out)
		}
		r.perform("replay", "--from-archive", "--destination", "orders", "--where", "key:k2")
		r.wantAttempts("1", "2", "2")
	})
}

// The destination keeps rejecting, so an event that was redriven twice would be
// sent twice. The relay is not killed, and therefore adds no duplicates.
func TestKillRedrive(t *testing.T) {
	testkit.Timed(t, "a killed runner's lease expires")
	t.Parallel()
	onRedriveDatabases(t, func(t *testing.T, r *redriveDB) {
		const events = 60
		r.fail(events)
		r.reject(true)
		r.configure("lease_ttl: 1s, rate: 30, canary: 3, max_failure_percent: 100", "")
		token := r.token("redrive", "--all")
		command := []string{"redrive", "--token", token, "--reason", "crash test"}
		for _, sent := range []int{1, events / 2} {
			p := start(t, slices.Concat(command, r.on)...)
			testkit.Until(t, "the redrive advances", func() bool { return len(r.attempts()) >= sent })
			p.signal(t, syscall.SIGKILL)
			p.end(t)
			if op := r.operation(token); sent == 1 && op.Progress.Queued == 0 {
				t.Fatalf("the process was killed too late: %+v", op)
			}
		}
		r.expect(exitFailed, fmt.Sprint(events, " failed"), "ops", "resume", token)
		want := make([]string, events)
		for i := range want {
			want[i] = fmt.Sprint(i + 1)
		}
		r.wantAttempts(want...)
		r.expect(exitOK, "intact", "audit", "verify")
	})
}

func TestRedriveStops(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "sqlite"))
	r.fail(4)
	r.reject(true)
	token := r.token("redrive", "--all")
	r.expect(exitPartial, "next: outrider ops resume "+token, "redrive", "--token", token, "--reason", "x", "--canary", "1")
	r.wantAttempts("1")
	r.expect(exitOK, "the schema does not fit", "ops", "show", token, "--items", "failed")

	r.stopRelay()
	p := start(t, append([]string{"ops", "resume", token}, r.on...)...)
	p.wait(t, "relay.*outrider status")
	p.signal(t, syscall.SIGINT)
	if code, op := p.end(t), r.operation(token); code != exitPartial || op.State != ops.OperationPaused || op.StoppedBy != "oncall" {
		t.Fatalf("exit %d after Ctrl-C: %+v", code, op)
	}
	r.expect(exitOK, "canceled", "ops", "cancel", token)
}

func TestApproval(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "sqlite"))
	r.fail(4)
	direct := r.on
	r.configure("approval: {above: 2, verbs: [Discard]}", "")
	r.expect(exitOK, "required from a second person", "redrive", "--all", "--dry-run")

	r.on = direct // the saved policy applies without the file
	r.expect(exitRefused, "outrider discard", "skip", "1")
	r.expect(exitRefused, "outrider redrive", "retry", "--all", "--yes")
	token := r.token("redrive", "--where", "id:1..3")
	r.expect(exitAwaitingApproval, "ops approve "+token, "redrive", "--token", token, "--reason", "x")
	r.run(exitRefused, "ops", "approve", token)
	r.run(exitFailed, "ops", "resume", token)
	r.wantAttempts()
	setenv(t, "OUTRIDER_ACTOR", "approver")
	r.expect(exitOK, "3 of 3 succeeded", "ops", "approve", token)

	relaxed := r.configure("", "")
	r.run(exitRefused, "skip", "4")
	defer startRetentionRelay(t, relaxed).stop(t)
	testkit.Until(t, "the daemon saves the policy", func() bool { return r.count(t, "outbox_audit where action = 'policy.set'") == 2 })
	r.run(exitOK, "skip", "4")
}

func TestDaemonRunsOperations(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "sqlite"))
	r.fail(2)
	r.stopRelay()
	r.migrate(t, "tasks")
	r.exec(t, `insert into outbox_tasks (task_type, payload, status, attempts, error) values ('mail', '1', 'FAILED', 5, 'other: busy')`)
	events, tasks := r.token("redrive", "--all"), r.token("discard", "--all", "--tasks")
	r.expect(exitOK, "none yet", "redrive", "--token", events, "--reason", "x", "--detach")
	r.run(exitOK, "discard", "--token", tasks, "--reason", "x", "--detach", "--tasks")

	defer startRetentionRelay(t, r.config(t, "")).stop(t)
	testkit.Until(t, "both operations succeed", func() bool {
		return r.operation(events).Progress.Succeeded == 2 && r.count(t, "outbox_tasks where status = 'DISCARDED'") == 1
	})
}

func TestRedriveUsage(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "sqlite"))
	for want, args := range map[string][]string{
		"requires --dry-run or --token": {"--where", "key:k1"},
		"--all":                         {"--dry-run"},
		"requires --reason":             {"--token", "t", "--reason", " "},
		"--where cannot be used":        {"--token", "t", "--where", "key:k1"},
		"--dry-run cannot be used":      {"--token", "t", "--dry-run"},
		"not a positive rate":           {"--all", "--dry-run", "--rate", "NaN/s"},
		"contains no IDs":               {"--all", "--dry-run", "--ids-file", r.file("# none\n")},
		"--ids-file":                    {"--all", "--dry-run", "--ids-file", ""},
		"is empty":                      {"--all", "--dry-run", "--payload-file", "-"},
		"colour":                        {"--dry-run", "--where", "colour:red"},
	} {
		r.expect(exitUsage, want, append([]string{"redrive"}, args...)...)
	}
	r.expect(exitOK, "nothing is eligible", "redrive", "--all", "--dry-run", "--rate", "600 / Min")
	r.run(exitOK, "migrate", "down", "--set", "ops", "--force")
	r.expect(exitFailed, "outrider migrate up --set ops --db", "redrive", "--all", "--dry-run")
}
