package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// checkDiagnosis expects two FAILED rows of type mail, and no ops tables.
func checkDiagnosis(t *testing.T, row string, source ...string) {
	t.Helper()
	for command, want := range map[string]string{
		"failures": "user # denied", "failures --by type,destination": "type:mail", "explain " + row: "outrider redrive --where",
		"trace " + row: "attempt 5 failed: auth", "top --once": "outrider failures", "tail --once": "denied",
		"list --where error:denied --limit 1": "after", "list --reverse --type mail": "denied", "list --where key:none": "no matching",
	} {
		for _, format := range []string{"text", "json"} {
			out := mustRun(t, append(strings.Fields(command+" -o "+format), source...)...)
			if !strings.Contains(out, want) || strings.Contains(out, "\x1b") {
				t.Errorf("%s: want %q and no escape sequence in:\n%s", command, want, out)
			}
			if format == "json" && json.NewDecoder(strings.NewReader(out)).Decode(new(struct{})) != nil {
				t.Errorf("%s: invalid JSON:\n%s", command, out)
			}
		}
	}
	var first, second struct {
		Entries []struct{ Row string }
		After   string
	}
	list := append([]string{"list", "--where", "state:failed", "--limit", "1"}, source...)
	runInto(t, &first, list...)
	runInto(t, &second, append(list, "--after", first.After)...)
	if len(second.Entries) != 1 || second.Entries[0] == first.Entries[0] || second.After != "" {
		t.Errorf("pages: %+v, %+v", first, second)
	}
}

func TestDiagnoseTasks(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	_, err := db.Exec(`insert into outbox_tasks (task_type, status, attempts, error) values ('mail', 'FAILED', 5, ?), ('mail', 'FAILED', 5, ?)`,
		"auth: user 1 denied\x1b[2J", "auth: user 22 denied\x1b[2J")
	if err != nil {
		t.Fatal(err)
	}
	source := []string{"--tasks", "--db", "sqlite:" + path}
	checkDiagnosis(t, "1", source...)
	for command, want := range map[string]string{
		"list --where state:x": "position 7", "failures --by color": "aggregate_type", "failures --where state:pending": "excludes",
		"top --interval 0s": "100ms", "tail -n 1001": "--lines", "list --reverse --after x": "invalid cursor",
	} {
		wantFailure(t, exitUsage, want, append(strings.Fields(command), source...)...)
	}
	wantFailure(t, exitFailed, "no task has", append([]string{"explain", "9"}, source...)...)
}

func TestDiagnoseAdopted(t *testing.T) {
	t.Parallel()
	const row = "0190a6e2-7c3b-7def-8abc-0123456789ab"
	dsn := testdb.Postgres(t)
	r := &retentionDB{dialect: "postgres", owner: dsn, relay: dsn, destinations: "{name: orders, log: {}, from: earliest}",
		mapping: `table: {name: mail, order: [created_at, id], aggregate_id: recipient, type: kind, payload: payload, created_at: created_at,
    attempts: attempts, error: last_error, status: {column: status, pending: NEW, published: SENT, failed: FAILED, discarded: DROPPED}}`}
	r.connect(t, dsn)
	r.migrate(t, "rows")
	r.exec(t, `create table mail (id uuid primary key, recipient text not null default 'a', kind text not null default 'mail',
		payload jsonb not null default '{}', status text not null default 'FAILED', attempts int not null default 5,
		last_error text default 'auth: user 1 denied', created_at timestamptz not null default now())`)
	r.exec(t, fmt.Sprintf(`insert into mail (id) values ('%s'), (gen_random_uuid())`, row))
	checkDiagnosis(t, row, "-c", r.config(t, ""))
}

func TestTailLate(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "postgres")
	relay := startRetentionRelay(t, r.config(t, ""))
	defer relay.stop(t)
	const insert = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '%s', 'OrderPlaced', '{}')`
	tx, err := r.db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.Exec(fmt.Sprintf(insert, "late-key")); err != nil {
		t.Fatal(err)
	}
	r.exec(t, fmt.Sprintf(insert, "early-key"))
	out, err := os.CreateTemp(t.TempDir(), "tail")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	printed := func(key string) int {
		text, err := os.ReadFile(out.Name())
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(text), key)
	}
	p := startTo(t, out, nil, "tail", "--interval", "100ms", "--db", r.owner)
	testkit.Until(t, "the higher row is printed", func() bool { return printed("early-key") > 0 })
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the lower row is printed", func() bool { return printed("late-key") > 0 })
	p.signal(t, os.Interrupt)
	if code := p.end(t); code != exitOK || printed("-key") != 2 {
		t.Fatalf("exit %d after %d events:\n%s", code, printed("-key"), p.said())
	}
}
