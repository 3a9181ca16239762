package rowstore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// taskBacklog is a worker's view of outbox_tasks, in which tasks arrive as fast as they are claimed.
type taskBacklog struct {
	*database
	t      *testing.T
	q      *rowstore.Tasks
	params onetype.Params
	size   int
	group  string
	clock  time.Duration // how long ago the last task became due
}

// onBacklogs runs a test for each way in which a worker searches outbox_tasks.
func onBacklogs(t *testing.T, f func(b *taskBacklog)) {
	t.Helper()
	type variant struct {
		taskType, group string
		size            int
	}
	variants := []variant{{"sync", "", 3}, {"", "a", 1}}
	variants = testkit.Form(variants, append([]variant{{"", "", 1}, {"sync", "a", 3}}, variants...))
	onAllTasks(t, func(t *testing.T, db *database) {
		for _, v := range variants {
			db.exec(t, `delete from outbox_tasks`)
			t.Run(fmt.Sprintf("%+v", v), func(t *testing.T) {
				f(&taskBacklog{db, t, db.tasks(t, rowstore.OutboxTasks, 0), onetype.Params{Type: v.taskType}, v.size, v.group, time.Hour})
			})
		}
	})
}

// createdAt returns the SQL for a value of that column.
func (b *taskBacklog) createdAt(ago time.Duration) string {
	at := b.taskTime(-ago)
	return b.byDialect(at, `from_unixtime(`+at+` * 0.000001)`, at)
}

// add adds a task for each letter, which is also its payload, and returns the letters. Each is due a second after the last.
// A task r is a retry of an old row, and p was enqueued with a time in the past. The others have no time.
func (b *taskBacklog) add(kinds string) string {
	b.t.Helper()
	for _, kind := range kinds {
		b.clock -= time.Second
		created, available := b.createdAt(b.clock), `null`
		switch kind {
		case 'r':
			created, available = b.createdAt(2*time.Hour), b.taskTime(-b.clock)
		case 'p':
			available = b.taskTime(-24 * time.Hour)
		}
		columns, values := `task_type, content_type, created_at, available_at`, fmt.Sprintf(`'sync', '%c', %s, %s`, kind, created, available)
		if b.group != "" {
			columns, values = columns+`, group_key`, values+`, '`+b.group+`'`
		}
		b.exec(b.t, `insert into outbox_tasks (`+columns+`) values (`+values+`)`)
	}
	return kinds
}

// claim claims a full batch.
func (b *taskBacklog) claim() []*store.Task {
	b.t.Helper()
	b.params.Size = b.size
	tasks, _, err := onetype.Take(b.t.Context(), b.q, b.params)
	if err != nil || len(tasks) == 0 {
		b.t.Fatalf("claimed nothing: %v", err)
	}
	return tasks
}

// run claims n tasks and returns their letters. After each claim, it calls between, and adds as many tasks of a kind.
func (b *taskBacklog) run(n int, kind string, between func([]*store.Task)) (kinds string) {
	b.t.Helper()
	for len(kinds) < n {
		tasks := b.claim()
		for _, x := range tasks {
			kinds += x.ContentType
		}
		if between != nil {
			between(tasks)
		}
		b.add(strings.Repeat(kind, len(tasks)))
	}
	return kinds[:n]
}

// snooze makes tasks due again, after all others.
func (b *taskBacklog) snooze(tasks []*store.Task) {
	b.t.Helper()
	for _, x := range tasks {
		b.clock -= time.Second
		b.exec(b.t, `update outbox_tasks set status = 'PENDING', claimed_by = null, available_at = `+b.taskTime(-b.clock)+` where id = `+x.Row)
	}
}

func TestTasksRunInTheOrderInWhichTheyBecameDue(t *testing.T) {
	onBacklogs(t, func(b *taskBacklog) {
		for _, kind := range []string{"n", "r", "p"} {
			b.exec(b.t, `delete from outbox_tasks`)
			b.add("rrr") // rows that are older than the new tasks
			var old []*store.Task
			for len(old) < 3 {
				old = append(old, b.claim()...)
			}
			want := b.add("nnpn") + "rrr"
			b.snooze(old)
			want += b.add("nrnnp")
			if got := b.run(len(want), kind, nil); got != want {
				b.t.Errorf("while tasks %s arrive, the order is %s, want %s", kind, got, want)
			}
		}
	})
}

func TestReleasedTaskKeepsItsPlace(t *testing.T) {
	onBacklogs(t, func(b *taskBacklog) {
		want := b.add("rnprnn")
		tasks := slices.Concat(b.claim(), b.claim())
		for i, x := range tasks {
			outcome := store.Outcome{State: store.Pending}
			if i%3 == 0 {
				outcome = store.Outcome{State: store.Waiting, Class: rowstore.ClassDeferred, Interrupted: true}
			}
			noError(b.t, b.q.End(b.t.Context(), x, outcome))
		}
		if got := b.run(len(want), "n", nil); got != want {
			b.t.Errorf("the order is %s, want %s", got, want)
		}
	})
}

func TestReplacementsStarveNoTask(t *testing.T) {
	onBacklogs(t, func(b *taskBacklog) {
		// The tasks h are replaced after each claim, and the tasks r snooze.
		b.add("rrrrrrhhhn")
		got := b.run(36, "", func(tasks []*store.Task) {
			b.snooze(slices.DeleteFunc(tasks, func(x *store.Task) bool { return x.ContentType != "r" }))
			b.clock -= time.Second
			b.exec(b.t, `update outbox_tasks set created_at = `+b.createdAt(b.clock)+` where content_type = 'h'`)
		})
		if strings.Count(got, "h") != 3 || !strings.Contains(got, "n") {
			b.t.Errorf("while pending tasks are replaced, the order is %s", got)
		}

		// The tasks h are replaced during each attempt.
		b.exec(b.t, `delete from outbox_tasks`)
		want := b.add("hhhnnn")
		got = b.run(len(want), "", func(tasks []*store.Task) {
			b.exec(b.t, `update outbox_tasks set claimed_by = `+b.byDialect(`claimed_by || '+'`, `concat(claimed_by, '+')`, `claimed_by || '+'`)+` where content_type = 'h'`)
			for _, x := range tasks {
				noError(b.t, b.q.End(b.t.Context(), x, store.Outcome{State: store.Published, Attempts: 1}))
			}
		})
		if got != want {
			b.t.Errorf("while running tasks are replaced, the order is %s, want %s", got, want)
		}
	})
}

func TestExpiredClaimIsRecoveredUnderABacklog(t *testing.T) {
	onBacklogs(t, func(b *taskBacklog) {
		b.add("nnnnnn")
		b.claim()
		b.expireClaims(b.t)
		testkit.Until(b.t, "an expired claim is recovered", func() bool {
			b.add("nnn")
			return b.claim()[0].Again
		})
	})
}

func TestRetryKeepsItsPlaceFarBehindTheHead(t *testing.T) {
	onBacklogs(t, func(b *taskBacklog) {
		b.add("rrr")
		var old []*store.Task
		for len(old) < 3 {
			old = append(old, b.claim()...)
		}
		want := b.add(strings.Repeat("n", 13)) + "r"
		b.snooze(old[:1])
		want += b.add(strings.Repeat("n", 10)) + "rr"
		b.snooze(old[1:])
		want += b.add("nnnn")
		if got := b.run(len(want), "n", nil); got != want {
			b.t.Errorf("the order is %s, want %s", got, want)
		}
	})
}
