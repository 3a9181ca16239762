package rowstore_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// decade is an interval that is too long to end during a test.
const decade = 3650 * 24 * time.Hour

func declare(schedules ...store.Schedule) store.ScheduleParams {
	return store.ScheduleParams{Declared: schedules}
}

func runSchedules(t *testing.T, q *rowstore.Tasks, p store.ScheduleParams, want int) store.ScheduleResult {
	t.Helper()
	result, err := q.RunSchedules(t.Context(), p)
	if err != nil || result.Enqueued != want {
		t.Fatalf("enqueued %d tasks, want %d: %v", result.Enqueued, want, err)
	}
	return result
}

// makeDue moves the next occurrence of all schedules to a day of January 2020.
func (db *database) makeDue(t *testing.T, day int) time.Time {
	t.Helper()
	at := time.Date(2020, 1, day, 0, 0, 0, 0, time.UTC)
	db.exec(t, fmt.Sprintf(`update outbox_task_schedules set next_at = %d`, at.UnixMicro()))
	return at
}

func (db *database) ageDeclarations(t *testing.T, by time.Duration) {
	t.Helper()
	db.exec(t, fmt.Sprintf(`update outbox_task_schedules set declared_at = declared_at - %d`, by.Microseconds()))
}

// scheduleStatus returns a function that reads the status of the schedules, by name.
func (db *database) scheduleStatus(t *testing.T) func() map[string]store.ScheduleStatus {
	t.Helper()
	inspector := db.open(t, rowstore.OutboxTasks).(store.Inspector)
	return func() map[string]store.ScheduleStatus {
		t.Helper()
		status, err := inspector.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		byName := map[string]store.ScheduleStatus{}
		for _, s := range status.Destinations[0].Schedules {
			byName[s.Name] = s
		}
		return byName
	}
}

func TestScheduleOccurrences(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q, status := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.scheduleStatus(t)
		p := declare(store.Schedule{Name: "nightly", Type: "report", Every: decade, Payload: `{"a": "ü\\"}`})
		runSchedules(t, q, p, 0)
		first := status()["nightly"]
		if !first.NextAt.After(time.Now()) || !first.LastAt.IsZero() || first.Type != "report" || first.Rule != "every 87600h" {
			t.Fatalf("a new schedule: %+v", first)
		}

		missed := db.makeDue(t, 1)
		runSchedules(t, q, store.ScheduleParams{Declared: p.Declared, Paused: true}, 0)
		runSchedules(t, q, store.ScheduleParams{}, 0) // a worker that does not declare it
		runSchedules(t, q, p, 1)
		runSchedules(t, q, p, 0)

		db.makeDue(t, 2)
		runSchedules(t, q, p, 0) // the previous task is pending
		got := take(t, q, "report")
		if string(got.Payload) != p.Declared[0].Payload || got.Headers[store.HeaderScheduledAt] != "2020-01-01T00:00:00Z" {
			t.Errorf("the task: %+v", got.Record)
		}
		db.makeDue(t, 3)
		runSchedules(t, q, p, 0) // it is running
		if s := status()["nightly"]; !s.LastAt.Equal(missed) || s.LastTask != got.ID || !s.NextAt.Equal(first.NextAt) {
			t.Errorf("after skipped occurrences: %+v", s)
		}

		db.exec(t, `update outbox_tasks set status = 'FAILED'`)
		db.makeDue(t, 4)
		runSchedules(t, q, p, 1)
		db.exec(t, `delete from outbox_tasks`)
		db.makeDue(t, 4)
		runSchedules(t, q, p, 0) // this occurrence has been enqueued
		db.makeDue(t, 5)
		runSchedules(t, q, p, 1)
	}, "Postgres", "MySQL", "SQLite")
}

func TestOccurrenceIDs(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		status := db.scheduleStatus(t)
		p := declare(store.Schedule{Name: "a", Type: "report", Every: decade}, store.Schedule{Name: "b", Type: "report", Every: decade})
		runSchedules(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), p, 0)
		// occur runs an occurrence in a new worker, as after a restore of the schedules' rows.
		occur := func(outbox, day, enqueued int) string {
			t.Helper()
			db.exec(t, fmt.Sprint(`update outbox_task_sources set number = `, outbox))
			db.exec(t, `update outbox_task_schedules set last_at = null, last_task_id = null`)
			db.makeDue(t, day)
			runSchedules(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), p, enqueued)
			s := status()
			if _, err := outrider.ParseID(s["a"].LastTask); err != nil || s["a"].LastTask == s["b"].LastTask {
				t.Fatalf("the schedules are %+v: %v", s, err)
			}
			return s["a"].LastTask
		}
		const want = "016f5e66-e800-7efe-b7cb-aa909627e859"
		first, existing := occur(7, 1, 2), occur(7, 1, 0)
		db.exec(t, `delete from outbox_tasks`)
		if restored := occur(7, 1, 2); first != want || existing != want || restored != want {
			t.Errorf("one occurrence has the IDs %s, %s and %s, want %s", first, existing, restored, want)
		}
		if occur(7, 2, 2) == want || occur(8, 1, 2) == want {
			t.Error("another time or outbox has the same ID")
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestSchedulesWithConcurrentWorkers(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		p := declare(store.Schedule{Name: "a", Type: "a", Every: decade}, store.Schedule{Name: "b", Type: "b", Every: decade})
		var queues []*rowstore.Tasks
		for range 3 {
			queues = append(queues, db.tasks(t, rowstore.OutboxTasks, time.Hour))
		}
		for day := range 10 { // the first round creates the rows
			var running sync.WaitGroup
			for _, q := range queues {
				running.Go(func() {
					if _, err := q.RunSchedules(t.Context(), p); err != nil {
						t.Error(err)
					}
				})
			}
			running.Wait()
			if got := db.text(t, `select count(*) from outbox_tasks`); got != fmt.Sprint(2*day) {
				t.Fatalf("%s tasks after %d occurrences of two schedules", got, day)
			}
			db.exec(t, `update outbox_tasks set status = 'DONE'`)
			db.makeDue(t, day+1)
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestScheduleAfterALostResponse(t *testing.T) {
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks})
		noError(t, err)
		address, err := url.Parse(db.dsn)
		noError(t, err)
		proxy := faults.NewProxy(t, address.Host)
		address.Host = proxy.Addr()
		faults.Plaintext(address)
		q := (&database{db.DB, db.dialect, address.String()}).tasks(t, rowstore.OutboxTasks, time.Hour)
		p := declare(store.Schedule{Name: "a", Type: "a", Every: decade})
		runSchedules(t, q, p, 0)
		for i, request := range []string{store.HeaderScheduledAt, "commit"} { // the insert of the task, and its commit
			db.makeDue(t, i+1)
			inserted := false
			proxy.LoseAnswer(func(b []byte) bool {
				inserted = inserted || bytes.Contains(b, []byte(store.HeaderScheduledAt))
				return inserted && bytes.Contains(bytes.ToLower(b), []byte(request))
			})
			if _, err := q.RunSchedules(t.Context(), p); err == nil {
				t.Fatalf("the response to %q was not lost", request)
			}
			db.exec(t, `update outbox_task_schedules set problem = null`) // waits for the interrupted transaction
			db.exec(t, `update outbox_tasks set status = 'DONE'`)
			runSchedules(t, q, p, 1-i)
			if got := db.text(t, `select count(*) from outbox_tasks`); got != fmt.Sprint(i+1) {
				t.Fatalf("%s tasks after %d occurrences", got, i+1)
			}
			db.exec(t, `update outbox_tasks set status = 'DONE'`)
		}
	}, "Postgres", "MySQL")
}

func TestScheduleDuringADeployment(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		old, next, status := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.tasks(t, rowstore.OutboxTasks, time.Hour), db.scheduleStatus(t)
		before, after := declare(store.Schedule{Name: "a", Type: "a", Every: decade}), declare(store.Schedule{Name: "a", Type: "a", Cron: "0 0 29 2 *"})
		wantRule := func(want string) {
			t.Helper()
			if got := status()["a"].Rule; got != want {
				t.Fatalf("the rule is %q, want %q", got, want)
			}
		}
		runSchedules(t, old, before, 0)
		db.makeDue(t, 1)
		runSchedules(t, next, after, 1) // the change keeps the due occurrence
		for range 3 {                   // renewals keep the new rule in force
			db.ageDeclarations(t, 30*time.Second)
			runSchedules(t, old, before, 0)
			wantRule("0 0 29 2 * (UTC)")
			runSchedules(t, next, after, 0)
		}
		db.exec(t, `delete from outbox_tasks`)
		db.makeDue(t, 2)
		runSchedules(t, old, before, 1)
		runSchedules(t, next, after, 0)

		db.ageDeclarations(t, 2*time.Minute) // the new instance was rolled back
		runSchedules(t, old, before, 0)
		wantRule("every 87600h")

		db.exec(t, `delete from outbox_tasks`)
		db.exec(t, `update outbox_task_schedules set last_at = null`)
		runSchedules(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), after, 0)
		db.ageDeclarations(t, decade) // the old rule had an occurrence while the new instance was gone
		runSchedules(t, old, before, 0)
		runSchedules(t, old, before, 1)
	})
}

func TestUndeclaredSchedulesAreEndedAndDeleted(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q, status := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.scheduleStatus(t)
		kept, own := store.Schedule{Name: "kept", Type: "own", Every: decade}, store.Schedule{Name: "own", Type: "own", Every: decade}
		runSchedules(t, q, declare(kept, own, store.Schedule{Name: "other", Type: "other", Every: decade}), 0)
		db.exec(t, `insert into outbox_task_schedules (name, task_type, cron) values ('sql', 'third', '@daily')`)
		var log bytes.Buffer
		prune := func(age time.Duration, allowed bool, want int) {
			t.Helper()
			db.ageDeclarations(t, age)
			runSchedules(t, q, store.ScheduleParams{Declared: []store.Schedule{kept}, Types: []string{"own"}, Prune: allowed, Logger: slog.New(slog.NewTextHandler(&log, nil))}, 0)
			if got := status(); len(got) != want || got["kept"].Name == "" || got["sql"].Name == "" {
				t.Fatalf("want %d schedules, got %+v", want, got)
			}
		}
		wantProblem := func(name string, want bool) {
			t.Helper()
			if s := status()[name]; !s.Undeclared || strings.Contains(s.Problem, "no running worker") != want || s.NextAt.IsZero() == want {
				t.Errorf("want a problem: %v; got %+v", want, s)
			}
		}
		prune(2*time.Minute, true, 4)
		wantProblem("own", false)
		db.exec(t, `update outbox_task_schedules set next_at = 1 where name in ('own', 'other')`)
		prune(time.Hour, false, 4)
		wantProblem("own", true)
		prune(0, true, 4)
		prune(6*24*time.Hour, true, 4)
		wantProblem("own", false)
		wantProblem("other", true) // its worker may only be down
		if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `does not run" schedule=own`) {
			t.Errorf("after the end of a schedule, the log is:\n%s", got)
		}

		runSchedules(t, q, declare(kept, own), 0) // it has missed no occurrence
		if s := status()["own"]; s.Undeclared || !s.NextAt.After(time.Now()) {
			t.Errorf("a schedule that is declared again is shown as %+v", s)
		}
		prune(8*24*time.Hour, true, 2)
		if got := log.String(); strings.Count(got, "deleted a recurring task") != 2 {
			t.Errorf("after two deletions, the log is:\n%s", got)
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestSchedulesInPlainSQL(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		q, status := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.scheduleStatus(t)
		p := store.ScheduleParams{Types: []string{"report"}}
		db.exec(t, `insert into outbox_task_schedules (name, task_type, cron, zone, payload) values
			('a', 'report', '0 0 30 2 *', 'Asia/Seoul', '{"n":1}'), ('b', 'other', '@daily', null, null)`)
		if _, err := db.Exec(`update outbox_task_schedules set payload = '{'`); err == nil {
			t.Error("the table accepts a payload that is not JSON")
		}
		logged := runSchedules(t, q, p, 0).Problems["a"]
		if s := status(); !strings.Contains(logged, "no time matches") || s["a"].Problem != logged || !s["a"].NextAt.IsZero() || !strings.Contains(s["b"].Problem, "no worker has read") {
			t.Fatalf("logged %q; status %+v", logged, s)
		}
		db.exec(t, `update outbox_task_schedules set cron = '0 0 29 2 *'`)
		runSchedules(t, q, p, 0)
		if s := status()["a"]; s.Problem != "" || s.NextAt.Format("01-02 15") != "02-28 15" {
			t.Fatalf("after the correction: %+v", s)
		}
		conflict := runSchedules(t, q, declare(store.Schedule{Name: "a", Type: "other", Every: decade}), 0).Problems["a"]
		if s := status()["a"]; s.Type != "report" || !strings.Contains(conflict, "declaration is ignored") {
			t.Fatalf("after a declaration of the same name: %+v; logged %q", s, conflict)
		}
		db.exec(t, `delete from outbox_task_schedules where name = 'b'`)
		db.makeDue(t, 1)
		if db.dialect != outrider.SQLite { // a row that the application has locked is left for the next call
			tx, err := db.Begin()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := tx.Exec(`update outbox_task_schedules set payload = '2' where name = 'a'`); err != nil {
				t.Fatal(err)
			}
			runSchedules(t, q, p, 0)
			if err := tx.Rollback(); err != nil {
				t.Fatal(err)
			}
		}
		runSchedules(t, q, p, 1)
		if got := take(t, q, "report"); string(got.Payload) != `{"n":1}` {
			t.Errorf("the payload is %q", got.Payload)
		}
	}, "Postgres", "MySQL", "SQLite")
}

func TestScheduleWithJSONPayloadColumn(t *testing.T) {
	t.Parallel()
	db := onNewPostgres(t)
	if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks, Payload: outrider.PayloadJSON}); err != nil {
		t.Fatal(err)
	}
	q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
	db.exec(t, `alter table outbox_tasks add check (task_type <> 'rejected')`)
	p := declare(store.Schedule{Name: "rejected", Type: "rejected", Every: decade},
		store.Schedule{Name: "a", Type: "a", Every: decade, Payload: `{"n": 1}`}, store.Schedule{Name: "b", Type: "b", Every: decade})
	runSchedules(t, q, p, 0)
	db.makeDue(t, 1)
	if problems := runSchedules(t, q, p, 2).Problems; len(problems) != 1 || !strings.Contains(problems["rejected"], "rejected the task") {
		t.Errorf("problems: %v", problems)
	}
	if got := db.text(t, `select payload->>'n' from outbox_tasks where task_type = 'a'`); got != "1" {
		t.Errorf("the payload has n = %s", got)
	}
}

func TestSchedulesWaitForPrivileges(t *testing.T) {
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks})
		noError(t, err)
		db.exec(t, keptDDL)
		limited, role := db.asRelay(t)
		db.exec(t, `grant select, update, delete on outbox_tasks to `+role)
		for _, table := range []string{"sources", "exceptions", "leases", "relays", "claims", "done", "rates"} {
			db.exec(t, `grant select, insert, update, delete on outbox_task_`+table+` to `+role)
		}
		q, p := limited.tasks(t, rowstore.OutboxTasks, time.Hour), declare(store.Schedule{Name: "a", Type: "a", Every: decade})
		runSchedules(t, q, store.ScheduleParams{}, 0)
		if got := limited.scheduleStatus(t)(); len(got) != 0 {
			t.Errorf("status: %+v", got)
		}
		for _, missing := range []string{`select, insert, update, delete on outbox_task_schedules`, `insert on outbox_tasks`} {
			if _, err := q.RunSchedules(t.Context(), p); !strings.Contains(outrider.Hint(err), "migrate grants") {
				t.Fatalf("without %s: got %v", missing, err)
			}
			db.exec(t, `grant `+missing+` to `+role)
		}
		runSchedules(t, q, p, 0)
		db.makeDue(t, 1)
		runSchedules(t, q, p, 1)
	}, "Postgres", "MySQL")
}

func TestNewWorkerRefusesSchedules(t *testing.T) {
	t.Parallel()
	db := onSQLite(t)
	_, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks})
	noError(t, err)
	db.exec(t, `create table jobs (id integer primary key, status text, attempts integer, claimed_at integer)`)
	native, adopted := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.tasks(t, rowstore.Table{Name: "jobs", NoPayload: true, Attempts: "attempts",
		ClaimedAt: "claimed_at", Status: &rowstore.Status{Publishing: "RUNNING", Failed: "FAILED"}}, time.Hour)
	for want, c := range map[string]struct {
		tasks store.Tasks
		cron  string
	}{`a: Schedule: cron is "0 3"`: {native, "0 3"}, "cannot store a Schedule": {adopted, "@daily"}} {
		types := map[string]task.Type{"a": {Schedule: task.Schedule{Cron: c.cron}, Do: func(context.Context, *store.Task) error { return nil }}}
		if _, err := task.New(task.Config{Tasks: c.tasks, Types: types}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestGoWorkerRunsItsSchedule(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var occurrences []string
		worker, err := task.New(task.Config{Tasks: db.tasks(t, rowstore.OutboxTasks, time.Hour), Poll: time.Hour, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
			Types: map[string]task.Type{"tick": {Schedule: task.Schedule{Every: time.Second}, Do: func(_ context.Context, x *store.Task) error {
				if occurrences = append(occurrences, x.Headers[store.HeaderScheduledAt]); len(occurrences) == 2 {
					stop()
				}
				return nil
			}}}})
		if err != nil {
			t.Fatal(err)
		}
		worker.Run(ctx)
		if len(occurrences) != 2 || occurrences[0] >= occurrences[1] {
			t.Errorf("occurrences: %v", occurrences)
		}
	})
}
