package combined

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const backlogSlots = 4

// taskBacklog is a worker with more tasks than a test runs. It has only the privileges that migrate grants prints.
type taskBacklog struct {
	*deployment
	endpoint string
	slots    int
	started  sync.Map // the task IDs
	starts   atomic.Int64
}

func onTaskBacklogs(t *testing.T, test func(*testing.T, *taskBacklog)) {
	t.Helper()
	for _, v := range testkit.Variants(t, variant{tasks, "postgres", "jsonl", nil, ""}, variant{tasks, "mysql", "table", nil, ""}) {
		t.Run(v.Dialect, func(t *testing.T) {
			t.Parallel()
			b := &taskBacklog{deployment: newDeployment(t, v), slots: backlogSlots}
			server := httptest.NewServer(b)
			t.Cleanup(server.Close)
			b.endpoint = server.URL
			b.db.exec(grants.App, "insert into outbox_tasks (task_type) values ('Sync')%s", strings.Repeat(", ('Sync')", 4999))
			test(t, b)
		})
	}
}

func (b *taskBacklog) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost { // a probe
		return
	}
	b.starts.Add(1)
	id, attempt := r.Header.Get("Outrider-Id"), r.Header.Get("Outrider-Attempt")
	if _, again := b.started.LoadOrStore(id, true); (again || attempt != "1") && b.t.Context().Err() == nil {
		b.t.Errorf("task %s was sent as attempt %s; sent before: %t", id, attempt, again)
	}
	ctxtime.Sleep(r.Context(), 50*time.Millisecond)
}

// configure replaces the worker in each role's file.
func (b *taskBacklog) configure(keys string) {
	for _, role := range roles {
		text, err := os.ReadFile(b.path(string(role) + ".yaml"))
		check(b.t, err)
		before, _, _ := strings.Cut(string(text), "\nworkers:")
		b.writeFile(string(role)+".yaml", fmt.Sprintf("%s\nworkers: [{name: orders, url: %q, http: {allow: [127.0.0.1/32]}, concurrency: %d, %s}]\n",
			strings.Replace(before, "done: 1s", "done: 1d", 1), b.endpoint, b.slots, keys))
	}
}

func (b *taskBacklog) reload(keys string) {
	b.configure(keys)
	b.remote(access.Admin, "reload").want(b.t, 0)
}

func (b *taskBacklog) count(rows string) (n int64) {
	check(b.t, b.db.connect(superuser).QueryRowContext(b.t.Context(), "select count(*) from "+rows).Scan(&n))
	return n
}

func (b *taskBacklog) claims() int64 { return b.count("outbox_tasks where status = 'RUNNING'") }

func (b *taskBacklog) awaitStarts(n int64) {
	b.t.Helper()
	want := b.starts.Load() + n
	testkit.Until(b.t, fmt.Sprint(n, " further starts"), func() bool { return b.starts.Load() >= want })
}

// recordReleases adds a row to the table releases whenever a claimed task becomes pending.
func (b *taskBacklog) recordReleases() {
	const released = "old.status = 'RUNNING' and new.status = 'PENDING'"
	b.db.exec(superuser, "create table releases (task bigint)")
	if b.db.Dialect == "mysql" {
		b.db.exec(superuser, "create trigger released after update on outbox_tasks for each row insert into releases select new.id from dual where "+released)
		return
	}
	b.db.exec(superuser, "create function released() returns trigger language plpgsql security definer as 'begin insert into releases values (new.id); return null; end'")
	b.db.exec(superuser, "create trigger released after update on outbox_tasks for each row when ("+released+") execute function released()")
}

// untilRelease repeats an action until it has released a task. A busy machine can leave none waiting.
func (b *taskBacklog) untilRelease(what string, action func()) {
	b.t.Helper()
	testkit.Until(b.t, what+" to release a task", func() bool {
		b.awaitStarts(2 * backlogSlots)
		before := b.count("releases")
		action()
		released := b.count("releases") - before
		b.t.Logf("%s has released %d tasks", what, released)
		return released > 0
	})
}

// pause checks that no handler starts after the confirmation, and that only the started tasks have used an attempt.
func (b *taskBacklog) pause() {
	awaitPause(b.t, func() string { return b.run(grants.Operator, "pause", "orders", "--reason", "maintenance") })
	started := b.starts.Load()
	testkit.Until(b.t, "the end of all claims", func() bool { return b.claims() == 0 })
	attempted, done := b.count("outbox_tasks where attempts > 0"), b.count("outbox_tasks where status = 'DONE'")
	if now := b.starts.Load(); now != started || attempted != started || done != started {
		b.t.Fatalf("%d tasks had started before the pause; now %d have started, %d have used an attempt, and %d are done", started, now, attempted, done)
	}
}

func TestPauseAndReloadReleaseWaitingTasks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after string
		claims        int64 // after the reload; two workers with the earlier setting cannot hold as many
	}{
		"rate":     {"rate: 20/s", "rate: 25/s", 1},
		"prefetch": {"prefetch: 4", "prefetch: 20", 2*(backlogSlots+4) + 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onTaskBacklogs(t, func(t *testing.T, b *taskBacklog) {
				b.recordReleases()
				b.configure(c.before)
				b.startRelay()
				b.untilRelease("the pause", func() {
					b.pause()
					b.run(grants.Operator, "resume", "orders")
				})
				reloads := 0
				b.untilRelease("the reload", func() {
					reloads++
					b.reload(fmt.Sprintf("%s, timeout: %dm", c.after, reloads))
					b.awaitStarts(2 * backlogSlots)
				})
				testkit.Until(t, fmt.Sprint(c.claims, " claims"), func() bool { return b.claims() >= c.claims })
				b.pause()
			})
		})
	}
}

// The rate's row has a time that is an hour ahead, and the faster worker must lower it.
func TestRaisedRateApplies(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the delay before a raised rate applies")
	const worker, ofType = "rate: %s", "types: [{name: Sync, rate: %s}]"
	for name, c := range map[string]struct {
		keys    string
		restart bool
	}{"worker/restart": {worker, true}, "type/reload": {ofType, false}, "worker/reload": {worker, false}, "type/restart": {ofType, true}} {
		t.Run(name, func(t *testing.T) {
			if c.restart != (c.keys == worker) {
				testkit.FullOnly(t, "TestRaisedRateApplies")
			}
			t.Parallel()
			onTaskBacklogs(t, func(t *testing.T, b *taskBacklog) {
				awaitFirst := func() {
					testkit.Until(t, "the first task", func() bool { return b.count("outbox_tasks where status = 'DONE'") == 1 })
				}
				b.configure(fmt.Sprintf(c.keys, "1/h"))
				if raised := fmt.Sprintf(c.keys, "10/s"); c.restart {
					slow := b.command("run", "-c", "relay.yaml")
					slow.Stderr = t.Output()
					check(t, slow.Start())
					awaitFirst()
					check(t, slow.Process.Signal(os.Interrupt))
					check(t, slow.Wait())
					b.configure(raised)
					b.startRelay()
				} else {
					b.startRelay()
					awaitFirst()
					b.reload(raised)
				}
				began := time.Now()
				b.awaitStarts(5)
				if took := time.Since(began); took > 15*time.Second {
					t.Errorf("five tasks have needed %v to start", took)
				}
			})
		})
	}
}
