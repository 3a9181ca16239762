package embedded

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// awaitOnce runs a child until it has answered one wait, and returns its output.
func awaitOnce(t *testing.T, s Settings, handle func(*instance, parentCall) taskcall.Outcome) (output string) {
	t.Helper()
	in := runInProcess(t, s, func(*child) {}, handle)
	in.send(request{AwaitMillis: 60_000})
	in.await("settled")
	in.stop()
	return in.text()
}

func TestWaitCountsAttemptsAsProductionDoes(t *testing.T) {
	t.Parallel()
	for name, mapping := range map[string]string{
		"delay in the claim time": "attempts_count: claims", "next attempt": "next_attempt: next_at, claimed_by: owner",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := testdb.Postgres(t)
			db, err := sql.Open("pgx", dsn)
			if err == nil {
				defer db.Close()
				_, err = db.ExecContext(t.Context(), `create table jobs (id serial primary key, status text not null, attempts int not null default 0,
					claimed_at timestamptz, next_at timestamptz, owner text, error text); insert into jobs (status) values ('PENDING')`)
			}
			if err != nil {
				t.Fatal(err)
			}
			attempts := make(chan string, 10_000)
			fail := func(_ *instance, c parentCall) taskcall.Outcome {
				attempts <- c.Headers["outrider-attempt"]
				return taskcall.Outcome{Kind: taskcall.Threw, Message: "no disk"}
			}
			output := awaitOnce(t, Settings{Mode: modeTest, DSN: dsn, CreateTables: true, Tasks: &Tasks{},
				Properties: map[string]string{"worker.max-attempts": "3", "worker.retry-delay": "1h"},
				FileText: `sources: [{name: s, table: {name: jobs, payload: (none), attempts: attempts, claimed_at: claimed_at, error: error, ` + mapping +
					`, status: {publishing: RUNNING, failed: FAILED}}}]`}, fail)
			if len(attempts) != 3 || <-attempts+<-attempts+<-attempts != "123" || !strings.Contains(output, "is failed: the handler threw an exception: no disk") {
				t.Error(output)
			}
		})
	}
}

func TestWaitIncludesBatchesAndFailureTasks(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	db, err := sql.Open("pgx", dsn)
	if err == nil {
		defer db.Close()
		_, err = migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Tasks})
	}
	if err == nil {
		_, err = db.ExecContext(t.Context(), `
			insert into outbox_task_batches (name, task_type, parent, status) values
				('inner', 'Step', 'outer', 'OPEN'), ('outer', 'Last', null, 'OPEN'), ('stuck', 'Never', null, 'OPEN'), ('canceled', null, null, 'CANCELED');
			insert into outbox_tasks (task_type, status, batch) values ('Chunk', 'DISCARDED', 'stuck');
			insert into outbox_tasks (task_type, unique_key, failure, available_at, payload) values ('Charge.failed', 'x', '{}', now() + interval '4 s', '{}')`)
	}
	if err != nil {
		t.Fatal(err)
	}
	complete := func(*instance, parentCall) taskcall.Outcome { return taskcall.Outcome{Kind: taskcall.Done} }
	output := awaitOnce(t, Settings{Mode: modeTest, DSN: dsn, CreateTables: true, Tasks: &Tasks{}}, complete)
	var done, open string
	err = db.QueryRowContext(t.Context(), `select (select string_agg(task_type, ' ' order by task_type) from outbox_tasks
		where status = 'DONE' and (failure is null or done_at > created_at + interval '3 s')),
		(select string_agg(name, ' ') from outbox_task_batches where ended_at is null)`).Scan(&done, &open)
	if err != nil || done != "Charge.failed Last Step" || open != "stuck" || !strings.Contains(output, "is stuck: it waits for canceled members") {
		t.Errorf("completed: %s; open batches: %s; %v\n%s", done, open, err, output)
	}
}
