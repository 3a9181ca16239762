package cli

import (
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

func TestCommandsFindTheTaskTable(t *testing.T) {
	t.Parallel()
	s := newWorkerSetup(t, "sqlite:"+filepath.Join(t.TempDir(), "shop.db"), "", "destinations: [{name: orders, from: earliest, log: {}}]")
	s.expect(t, "migrate up", "applied")
	s.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed');
		insert into outbox_tasks (task_type, status, attempts, error) values ('Mail', 'FAILED', 5, 'other: busy'), ('Print', 'FAILED', 5, 'other: busy')`)
	for _, want := range []string{"Placed", "Mail"} {
		s.expect(t, "show 1", want)
	}
	s.expect(t, "show 1 -o json", `"other_tables"`)
	s.expect(t, "failures", "busy")
	wantFailure(t, exitUsage, "ambiguous", "skip", "1", "-c", s.file)
	s.wantCount(t, "outbox_tasks where status = 'FAILED'", 2)
	s.expect(t, "skip 2", "1 task: ")
	s.expect(t, "skip 1 --tasks", "1 task: ")
	s.wantCount(t, "outbox_tasks where status = 'DISCARDED'", 2)
}

const (
	insertPlaced      = `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed')`
	insertFailedTasks = `insert into outbox_tasks (task_type, status, attempts, error)
		values ('Mail', 'FAILED', 5, 'other: busy'), ('Print', 'FAILED', 5, 'other: busy')`
)

// commandsOn connects to a database, and returns a function that runs a command on it with --db.
func commandsOn(t *testing.T, dsn string) (*retentionDB, func(command string) string) {
	t.Helper()
	db := &retentionDB{}
	db.connect(t, dsn)
	return db, func(command string) string { return call(t, nil, append(strings.Fields(command), "--db", dsn)...) }
}

func TestCommandsFindTheTaskTableWithoutAConfiguration(t *testing.T) {
	t.Parallel()
	db, run := commandsOn(t, "sqlite:"+filepath.Join(t.TempDir(), "shop.db"))
	run("migrate up --set all")
	db.exec(t, insertPlaced+";"+insertFailedTasks)
	for command, want := range map[string][]string{
		"show 1": {"Placed", "Mail"}, "explain 2": {"busy"}, "trace 2": {"busy"}, "list": {"Print"}, "failures": {"busy"},
		"status": {"source db\n", "source db.tasks\n"},
	} {
		wantOutput(t, run(command), append(want, "--- exit 0")...)
	}
	token := regexp.MustCompile(`"token": "(.+?)"`).FindStringSubmatch(run("redrive --all --tasks --dry-run -o json"))[1]
	wantOutput(t, run("ops show "+token), "redrive", "--- exit 0")

	run("skip 1")
	db.wantCount(t, "outbox_tasks where status = 'FAILED'", 2)
	wantOutput(t, run("skip 2"), "1 task: ")
	db.wantCount(t, "outbox_tasks where status = 'DISCARDED' and id = 2", 1)
}

func TestOnlyReadsFindTasksWithoutAnEventTable(t *testing.T) {
	t.Parallel()
	db, run := commandsOn(t, "sqlite:"+filepath.Join(t.TempDir(), "shop.db"))
	run("migrate up --set tasks")
	db.exec(t, insertFailedTasks)
	wantOutput(t, run("show 1"), "Mail", "--- exit 0")
	wantOutput(t, run("status"), "no worker has polled", "--tasks", "--- exit 0")
	wantOutput(t, run("skip 1"), "outbox_events does not exist", "--- exit 1")
	db.wantCount(t, "outbox_tasks where status = 'FAILED'", 2)
}

func TestTaskTableIsOmittedIfDeniedAndReportedIfLocked(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	db, run := commandsOn(t, dsn)
	run("migrate up")
	role := testdb.DatabaseName(t, dsn)
	db.exec(t, insertPlaced+"; create role "+role+" login; grant select on all tables in schema public to "+role+
		"; grant select on outbox_events_id_seq to "+role)
	t.Cleanup(func() { _, _ = db.db.Exec("drop owned by " + role + "; drop role " + role) })
	address, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	address.User = url.User(role)
	run("migrate up --set tasks")
	db.exec(t, insertFailedTasks)
	for _, command := range [][]string{{"status"}, {"list"}, {"show", "1"}} {
		if got := mustRun(t, append(command, "--db", address.String())...); strings.Contains(got, "source db") {
			t.Errorf("%s has several tables:\n%s", command, got)
		}
	}

	tx, err := db.db.BeginTx(t.Context(), nil)
	if err == nil {
		defer tx.Rollback()
		_, err = tx.ExecContext(t.Context(), "lock table outbox_tasks")
	}
	if err != nil {
		t.Fatal(err)
	}
	wantOutput(t, run("show 1"), "Placed", "outbox_tasks", "lock", "--- exit 1")
}

func TestTailPrintsBothIDsOfACopy(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	if err := inspect.PrintTailEvent(&selection.Table{Invocation: &command.Invocation{Printer: output.Printer{Out: &out}}}, ops.Event{Row: "4", OriginRow: "8"}); err != nil {
		t.Fatal(err)
	}
	wantOutput(t, out.String(), "  4 (copy of row 8)  ")
}
