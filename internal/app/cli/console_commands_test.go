package cli

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// commandRunner runs the commands that the pages of one table print.
type commandRunner struct {
	*consoleSystem
	t       *testing.T
	table   consoleTable
	via     string          // the flag that selects the system
	ran     map[string]bool // by shape; false if it was only printed
	changed map[string]bool // the rows that a command has changed
	reached map[string]bool // the paths of the pages with a command
}

// TestPrintedCommands follows every link of the console, runs each command that it finds, and checks the
// effect in the database. A command that it has not run at the end is an error.
func TestPrintedCommands(t *testing.T) {
	t.Parallel()
	short := []string{"own-postgres-config", "websites-mysql-config", "orders-postgres-server", "events-postgres-config"}
	more := []string{"own-mysql-server", "websites-mysql-server", "orders-mysql-config", "events-postgres-server"}
	onKinds(t, testkit.Form(short, slices.Concat(short, more)), func(t *testing.T, kind string) {
		parts := strings.Split(kind, "-")
		s := newConsoleSystem(t, parts[0], parts[1])
		via := map[string]string{"config": "--config=" + s.file, "server": "--server=" + s.console}[parts[2]]
		reached := map[string]bool{}
		for _, table := range s.tables {
			r := commandRunner{s, t, table, via, map[string]bool{}, map[string]bool{}, reached}
			r.runAll()
		}
		if parts[0] == "own" {
			wantEveryAction(t, reached)
		}
	})
}

// wantEveryAction keeps an action from escaping the test because no row is in the state that offers it.
func wantEveryAction(t *testing.T, reached map[string]bool) {
	t.Helper()
	routes, err := os.ReadFile("../../../admin/testdata/routes.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`POST /actions/(\S+)`).FindAllStringSubmatch(string(routes), -1) {
		if !reached["/confirm/"+m[1]] && m[1] != "approve" { // the operation's page has that command
			t.Errorf("no page offers the action %s", m[1])
		}
	}
}

func (r commandRunner) runAll() {
	r.follow("/", "/", "status", "list", "explain", "failures", "doctor", "schema versions", "ops list", "audit list", "audit verify", "cleanup history",
		"note", "doctor --test-publish", "reload", "retry", "skip", "retry --waiting", "redrive", "discard", "replay",
		"retry --schedule", "pause --schedule", "cleanup pause", "pause")
	r.follow("/destinations", "/confirm/resume?", "resume")
	r.follow("/retention", "/confirm/resume-cleanup", "cleanup resume")
	r.follow("/", "/confirm/resume-schedule", "resume --schedule")
	clear(r.changed) // a discarded row can be restored
	r.follow("/"+map[bool]string{false: "events", true: "tasks"}[r.table.tasks]+"?state=discarded", "/event?", "restore")
	slow := r.startSlowOperation()
	r.follow(slow, "/confirm/", "ops show", "ops pause")
	r.follow(slow, "/confirm/", "ops resume")
	r.follow(r.startSlowOperation(), "/confirm/", "ops cancel")
	if r.table.name == "outbox_tasks" {
		r.exec(r.t, "insert into outbox_tasks (task_type, batch, status) values ('SendMail', 'an upload', 'DISCARDED')")
		r.exec(r.t, "insert into outbox_task_batches (name) values ('an upload')")
		r.follow("/batch?name=an+upload", "/confirm/skip-batch", "explain --batch", "skip --batch")
	}
	if len(r.tables) == 1 && !r.table.tasks {
		r.follow("/tasks", "/confirm/", "migrate up")
	}
	for _, shape := range slices.Sorted(maps.Keys(r.ran)) {
		if !r.ran[shape] {
			r.t.Errorf("the pages of %s print a command that was not run: %s", r.table.name, shape)
		}
	}
}

// follow crawls from a page of the table, and runs each form of the named commands once, in that order.
func (r commandRunner) follow(start, prefix string, names ...string) {
	r.t.Helper()
	if r.table.tasks {
		start += map[bool]string{false: "?", true: "&"}[strings.Contains(start, "?")] + "tasks=1"
	}
	commands := crawl(r.t, r.console, start, func(link *url.URL) bool {
		ofTasks := link.Query().Get("tasks") == "1" || link.Path == "/tasks"
		return strings.HasPrefix(link.String(), prefix) && (len(r.tables) == 1 || ofTasks == r.table.tasks)
	})
	for _, c := range commands {
		r.reached[c.page.Path], r.ran[r.key(c)] = true, r.ran[r.key(c)]
	}
	for _, name := range names {
		for _, c := range commands {
			if c.name() == name && !r.ran[r.key(c)] && !r.changed[c.row] {
				r.ran[r.key(c)], r.changed[c.row] = true, c.row != ""
				r.check(c)
			}
		}
	}
}

// key distinguishes the pauses of all workers.
func (r commandRunner) key(c printedCommand) string {
	if c.name() == "pause" || c.name() == "resume" {
		return c.shape() + " " + c.subject()
	}
	return c.shape()
}

// run adds the flag that selects the system, and the values that a user would type into the page's form.
func (r commandRunner) run(c printedCommand, typed ...string) (code int, output string) {
	via := r.via
	switch c.name() {
	case "reload":
		via = "--server=" + r.console
	case "migrate up":
		via = "--config=" + r.file
	}
	var out strings.Builder
	args := slices.Concat(c.args, typed, []string{via})
	if c.name() == "ops approve" {
		cmd := childCommand(r.t.Context(), r.t, nil, slices.Concat(c.args, []string{"--config=" + r.file}))
		cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Env, "OUTRIDER_ACTOR=approver"), &out, &out
		_ = cmd.Run() // the exit code tells
		return cmd.ProcessState.ExitCode(), out.String()
	}
	return runCommand(r.t.Context(), r.t, args, strings.NewReader(""), &out, &out), out.String()
}

// wantOutput runs a command that must succeed.
func (r commandRunner) wantOutput(c printedCommand, text string, typed ...string) {
	r.t.Helper()
	if code, out := r.run(c, typed...); code != exitOK || !strings.Contains(out, text) {
		r.t.Fatalf("%s prints %q, which exits with %d; want %q in:\n%s", c.page, c.args, code, text, out)
	}
}

// wantChange runs a command, and waits until the number of rows of a from clause has changed by delta.
func (r commandRunner) wantChange(c printedCommand, from string, delta int, typed ...string) {
	r.t.Helper()
	before := r.count(r.t, from)
	r.wantOutput(c, "", typed...)
	testkit.Until(r.t, fmt.Sprintf("%q changes %s by %d", c.args, from, delta), func() bool { return r.count(r.t, from) == before+delta })
}

func (r commandRunner) audited(action string) string {
	return fmt.Sprintf("outbox_audit where table_name = '%s' and action = '%s'", r.table.name, action)
}

func (r commandRunner) check(c printedCommand) {
	r.t.Helper()
	pauses := "outbox_pauses where destination = '" + c.subject() + "' and table_name = "
	operation := "outbox_operations where id = '" + c.subject() + "' and state = "
	switch name := c.name(); name {
	case "retry", "skip":
		r.wantChange(c, r.table.unfinished, -1)
		r.wantCount(r.t, r.audited(name), 1)
	case "explain --batch":
		r.wantOutput(c, "1 canceled")
	case "skip --batch":
		r.wantChange(c, "outbox_task_batches where status = 'COMPLETED'", 1)
		r.wantCount(r.t, r.audited("batch.skip"), 1)
	case "retry --waiting":
		r.wantChange(c, r.table.unfinished, r.count(r.t, r.table.failed)-r.count(r.t, r.table.unfinished))
	case "redrive", "discard", "restore", "replay":
		r.checkOperation(c)
	case "note":
		r.wantChange(c, r.audited("note"), 1, "--text=vendor notified")
	case "doctor --test-publish":
		before := r.receiver.acceptedCount()
		if _, out := r.run(c); r.receiver.acceptedCount() != before+1 {
			r.t.Errorf("%q sent no message:\n%s", c.args, out)
		}
	case "reload":
		r.wantOutput(c, "reloaded")
	case "pause", "resume":
		r.wantChange(c, pauses+"'"+r.table.name+"'", map[string]int{"pause": 1, "resume": -1}[name])
	case "pause --schedule":
		r.wantChange(c, pauses+"'outbox_task_schedules'", 1)
	case "resume --schedule":
		r.wantChange(c, pauses+"'outbox_task_schedules'", -1)
	case "retry --schedule":
		r.wantChange(c, "outbox_tasks where task_type = 'Report' and status = 'DONE'", 1)
	case "cleanup pause", "cleanup resume":
		r.checkCleanup(c)
	case "ops pause":
		r.wantChange(c, operation+"'paused'", 1)
	case "ops resume":
		r.wantChange(c, operation+"'done'", 1, "--rate=1000")
	case "ops cancel":
		r.wantChange(c, operation+"'canceled'", 1)
	case "migrate up":
		r.wantOutput(c, "")
		r.wantCount(r.t, "outbox_tasks", 0)
	default:
		r.checkReport(c)
	}
}

// checkReport checks that a command reads the table, and changes nothing.
func (r commandRunner) checkReport(c printedCommand) {
	r.t.Helper()
	before := r.count(r.t, "outbox_audit where actor = 'oncall'")
	code, out := r.run(c)
	want := map[string]string{"failures": "422", "cleanup history": r.table.name, "audit verify": "intact", "ops show": "redrive"}[c.name()]
	if c.name() == "explain" || c.name() == "list" && len(c.args) <= 2 && !strings.Contains(c.shape(), "--where") {
		want = map[bool]string{false: "hook", true: "task"}[r.table.tasks]
	}
	findings := code == exitFailed && (c.name() == "doctor" || c.name() == "status") && !strings.HasPrefix(out, "error:")
	if code != exitOK && !findings || !strings.Contains(strings.ToLower(out), want) {
		r.t.Errorf("%s prints %q, which exits with %d; want %q in:\n%s", c.page, c.args, code, want, out)
	}
	r.wantCount(r.t, "outbox_audit where actor = 'oncall'", before)
}

// checkCleanup starts from the opposite state of all tables, so that it also shows which ones are left alone.
func (r commandRunner) checkCleanup(c printedCommand) {
	r.t.Helper()
	pausing := c.name() == "cleanup pause"
	mustRun(r.t, "cleanup", map[bool]string{false: "pause", true: "resume"}[pausing], "-c", r.file)
	r.wantOutput(c, "")
	var want []string
	for _, table := range r.tables {
		if covered := c.subject() == "" || c.subject() == table.name; covered == pausing {
			want = append(want, table.name)
		}
	}
	r.wantPaused(r.t, want...)
}

// checkOperation starts a preview of one row. Another operator approves it if the policy requires that.
func (r commandRunner) checkOperation(c printedCommand) {
	r.t.Helper()
	failed, accepted := r.count(r.t, r.table.failed), r.receiver.acceptedCount()
	switch code, out := r.run(c, "--reason=test"); code {
	case exitOK:
	case exitAwaitingApproval:
		id := regexp.MustCompile(`op-\w{16}`).FindString(out)
		for _, approve := range crawl(r.t, r.console, "/operations/"+id, func(*url.URL) bool { return false }) {
			if approve.name() == "ops approve" {
				r.wantChange(approve, "outbox_operations where state = 'done' and id = '"+id+"'", 1)
			}
		}
	default:
		r.t.Fatalf("%s prints %q, which exits with %d:\n%s", c.page, c.args, code, out)
	}
	r.wantCount(r.t, r.table.failed, failed+map[string]int{"redrive": -1, "discard": -1, "restore": 1}[c.name()])
	if got, want := r.receiver.acceptedCount()-accepted, map[string]int{"redrive": 1, "replay": 1}[c.name()]; got != want {
		r.t.Errorf("%q has sent %d rows, want %d", c.args, got, want)
	}
}

// startSlowOperation returns the page of a redrive of two rows, which waits before the second.
func (r commandRunner) startSlowOperation() string {
	r.t.Helper()
	query := fmt.Sprintf("?tasks=%d", map[bool]int{true: 1}[r.table.tasks])
	failed := r.rows(r.t, r.table, "state:failed")
	where := "row:" + failed[0].Row + "," + failed[1].Row
	id := regexp.MustCompile(`op-\w{16}`).FindString(post(r.t, r.console+"/operations/preview"+query, url.Values{"verb": {"redrive"}, "where": {where}}))
	post(r.t, r.console+"/operations"+query, url.Values{"token": {id}, "reason": {"test"}, "rate": {"0.001"}})
	return "/operations/" + id
}
