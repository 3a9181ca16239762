package rowstore_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

var allKinds = append([]string{"SQLite"}, serverKinds...)

// createJobs creates the table of jobTable. outcomeType is the type of the error and the result.
func (db *database) createJobs(t *testing.T, outcomeType string) {
	t.Helper()
	db.exec(t, `create table jobs (id int primary key, task_type varchar(20) not null default 'mail', payload text, priority decimal(5, 1), own_limit bigint,
		status varchar(20) not null default 'PENDING', attempts smallint not null default 0, error `+outcomeType+`, result `+outcomeType+`,
		claimed_by varchar(40), claimed_at timestamp(6) null, available_at timestamp(6) null)`)
}

// work runs a worker until the test ends.
func work(t *testing.T, c task.Config) {
	t.Helper()
	if c.Poll = 20 * time.Millisecond; c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	w, err := task.New(c)
	noError(t, err)
	var running sync.WaitGroup
	running.Go(func() { w.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

func showJob(t *testing.T, s store.Store, row string) store.Entry {
	t.Helper()
	details, err := s.(store.Inspector).Show(t.Context(), row)
	noError(t, err)
	return details[0].Entries[0]
}

func TestTaskFailsAtItsOwnLimit(t *testing.T) {
	t.Parallel()
	for _, count := range []string{"failures", "claims"} {
		t.Run(count, func(t *testing.T) {
			t.Parallel()
			onEveryDatabase(t, func(t *testing.T, db *database) {
				db.createJobs(t, "text")
				db.exec(t, `insert into jobs (id, attempts, own_limit) values (1, 0, 1), (2, 2, 4), (3, 0, null), (4, 0, 0), (5, 0, -1), (6, 3, 3)`)
				// The crash of the first is its last attempt. That of the second follows its attempt in isolation.
				crashed := map[string]int{"failures": 0, "claims": 1}[count]
				db.exec(t, fmt.Sprintf(`insert into jobs (id, attempts, own_limit, status, claimed_at)
					values (7, %d, 1, 'RUNNING', '2020-01-01 00:00:00'), (8, %[1]d + 1, 1, 'RUNNING', '2020-01-01 00:00:00'), (9, %[1]d + 3, 5, 'RUNNING', '2020-01-01 00:00:00')`, crashed))
				table := jobTable(func(m *rowstore.Table) { m.MaxAttempts, m.AttemptsCount, m.Workers = "own_limit", count, true })
				var mu sync.Mutex
				runs := map[string]string{}
				work(t, task.Config{Tasks: db.tasks(t, table, 0), MaxAttempts: 2, Concurrency: 4, Do: func(_ context.Context, x *store.Task) error {
					mu.Lock()
					defer mu.Unlock()
					runs[x.Row] += fmt.Sprintf("%d/%d%s", x.Attempts, x.MaxAttempts, map[bool]string{true: " last;", false: ";"}[x.LastAttempt()])
					return errors.New("no disk")
				}})
				expect := func(want map[string]string) {
					t.Helper()
					db.until(t, "all have failed", `select count(*) = 0 from jobs where status <> 'FAILED'`)
					mu.Lock()
					defer mu.Unlock()
					if !reflect.DeepEqual(runs, want) {
						t.Errorf("the runs are %v, want %v", runs, want)
					}
					clear(runs)
				}
				const workers = "1/2;2/2 last;"
				expect(map[string]string{"1": "1/1 last;", "2": "3/4;4/4 last;", "3": workers, "4": workers, "5": workers, "6": "4/3 last;", "7": "2/1 last;", "9": "5/5 last;"})
				db.expectColumn(t, `select attempts from jobs order by id`, "1 4 2 2 2 4 2 1 5")

				s := db.open(t, table)
				if got := showJob(t, s, "2").Task; got.Attempt != 4 || got.MaxAttempts != 4 {
					t.Errorf("shown as attempt %d of %d, want 4 of 4", got.Attempt, got.MaxAttempts)
				}
				expectRetried(t, s, "6", 1)
				expect(map[string]string{"6": "1/3;2/3;3/3 last;"})
			})
		})
	}
}

func TestOwnLimitOnRetries(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createJobs(t, "text")
		db.exec(t, `insert into jobs (id, own_limit) values (1, 0), (2, 3), (3, null), (4, -1), (5, 9223372036854775807)`)
		q, largest := db.tasks(t, jobTable(func(m *rowstore.Table) { m.MaxRetries = "own_limit" }), 0), 32767
		if db.dialect == outrider.SQLite { // its smallint has 64 bits
			largest = 999_999_999
		}
		for _, want := range []int{1, 4, 0, 0, largest} {
			x := take(t, q)
			if x.MaxAttempts != want {
				t.Errorf("row %s has the limit %d, want %d", x.Row, x.MaxAttempts, want)
			}
			db.exec(t, `update jobs set own_limit = 9 where id = `+x.Row) // this is not a change of the task's content
			noError(t, q.End(t.Context(), x, store.Outcome{State: store.Published}))
		}
		db.expectColumn(t, `select distinct status from jobs`, "DONE")
	})
}

func TestTasksRunByPriority(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createJobs(t, "text")
		nullsByDefault := "4 5 2 3 7 1"
		if db.dialect == outrider.Postgres {
			nullsByDefault = "1 4 5 2 3 7"
		}
		for i, c := range []struct{ term, want string }{{"priority desc nulls last", "4 5 2 3 7 1"}, {"priority desc", nullsByDefault}, {"priority nulls last", "7 2 3 5 4 1"}} {
			db.exec(t, `delete from jobs`)
			db.exec(t, `insert into jobs (id, priority, attempts, available_at) values (1, null, 0, null), (2, 1, 0, null), (3, 1, 0, null), (4, 10, 0, null),
				(5, 1.5, 1, '2020-01-01 00:00:00'), (6, 99, 0, '2037-01-01 00:00:00'), (7, -1, 0, null)`)
			table := jobTable(func(m *rowstore.Table) { m.ClaimOrder = []string{c.term} })
			_, terms := table.ClaimIndex(db.dialect)
			db.exec(t, fmt.Sprintf(`create index jobs_%d on jobs (%s)`, i, strings.Join(terms, ", ")))
			q := db.tasks(t, table, 0)
			var got []string
			for x := take(t, q); x != nil; x = take(t, q) {
				got = append(got, x.Row)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s: the order is %v, want %s", c.term, got, c.want)
			}
		}
	})
}

func TestClaimIndexAvoidsSortingTheBacklog(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Form([]string{"Postgres", "MySQL"}, serverKinds) {
		t.Run(kind, func(t *testing.T) {
			const backlog = 3000
			table := adoptedJobs(rowstore.Table{Workers: true, NextAttempt: "run_at", ClaimOrder: []string{"created_at desc nulls last"}})
			x := idleSource{table: table, index: "run_at"}.create(t, kind)
			_, terms := table.ClaimIndex(x.dialect)
			x.exec(t, `create index jobs_next on jobs (`+strings.Join(terms, ", ")+`)`)
			if x.insert(t, backlog, "mail", "PENDING", `null`); x.dialect == outrider.Postgres {
				x.exec(t, `vacuum analyze`)
			}
			n := x.readsOf(t, func(p idleProcess) {
				for range 10 {
					if take(t, p.tasks) == nil {
						t.Error("a due task was not claimed")
					}
				}
			})
			if t.Logf("%d rows read", n); n > 5*backlog {
				t.Error("the claims read the backlog")
			}
		})
	}
}

func TestJSONColumnsReceiveValidJSON(t *testing.T) {
	t.Parallel()
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	large := `{"text": "` + strings.Repeat("é", 500_000) + `"}`
	onEveryDatabase(t, func(t *testing.T, db *database) {
		columnType, depth := "json", 1000
		switch {
		case db.dialect == outrider.Postgres:
			columnType = "jsonb"
		case strings.HasSuffix(t.Name(), "MariaDB"):
			depth = 31
		case db.dialect == outrider.MySQL:
			depth = 100
		}
		db.createJobs(t, columnType)
		table := jobTable(func(m *rowstore.Table) { m.Workers = true })
		q, s := db.tasks(t, table, 0), db.open(t, table)
		next := func(id int) *store.Task {
			db.exec(t, fmt.Sprintf(`insert into jobs (id) values (%d)`, id))
			return take(t, q)
		}
		const whole, asString = "whole", "as a string"
		for i, c := range []struct{ result, want string }{
			{large, whole}, {`["\ud83d\ude00", "\\u0000", -1.5, null]`, whole}, {`"quoted"`, whole}, {`42`, whole}, {nested(depth), whole},
			{`sent "ok" <b>`, asString}, {`{"cut": `, asString}, {`["\u0000"]`, asString}, {`["\uD800"]`, asString}, {`["\udc00\ud800"]`, asString},
			{nested(depth + 1), asString}, {`[1e999]`, asString}, {`[1e-99999]`, asString}, {`{"` + strings.Repeat("k", 1<<16) + `": 1}`, asString},
			{"[\"\xff\x00\"]", "\"[\\\"\uFFFD\uFFFD\\\"]\""},
			{strings.Repeat("1", 1<<20+1), `{"truncated": true, "start": "` + strings.Repeat("1", 1000) + `"}`},
			{"", "null"},
		} {
			x := next(i)
			if i%2 == 0 {
				noError(t, q.End(t.Context(), x, store.Outcome{State: store.Published, Message: c.result}))
			} else {
				noError(t, q.Complete(t.Context(), db.DB, x, c.result))
			}
			var want any = c.result
			if c.want == whole {
				want = parseJSON(t, c.result)
			} else if c.want != asString {
				want = parseJSON(t, c.want)
			}
			if got := db.text(t, `select coalesce(result, 'null') from jobs where status = 'DONE' and id = `+x.Row); !reflect.DeepEqual(parseJSON(t, got), want) {
				t.Errorf("the result %.50q is stored as %.50q, want %.50q", c.result, got, c.want)
			}
		}
		if got := showJob(t, s, "5").Reason; got != `sent "ok" <b>` {
			t.Errorf("the result is shown as %s", got)
		}

		const message = cause.ConnectionLost + `: "EOF"`
		noError(t, q.End(t.Context(), next(100), store.Outcome{State: store.Waiting, Attempts: 1, Class: "unreachable", Message: message}))
		if e := showJob(t, s, "100"); e.Class != "unreachable" || e.Message != message {
			t.Errorf("the error is shown as %s, %s", e.Class, e.Message)
		}
		if got := parseJSON(t, db.text(t, `select error from jobs where id = 100`)); got != "unreachable: "+message {
			t.Errorf("the error is stored as %v", got)
		}
		testkit.Until(t, "the retry knows of the lost connection", func() bool {
			x := take(t, q)
			return x != nil && x.LostConnection
		})
	}, allKinds...)
}

func parseJSON(t *testing.T, text string) (value any) {
	t.Helper()
	noError(t, json.Unmarshal([]byte(text), &value))
	return value
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func TestRejectedResultIsLoggedAsSuccess(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	db.createJobs(t, "text")
	db.exec(t, `alter table jobs add check (result <> 'refused')`)
	db.exec(t, `insert into jobs (id) values (1)`)
	var log logBuffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	s, err := pgstore.OpenTable(t.Context(), pgstore.Config{DSN: db.dsn, Logger: logger}, jobTable())
	noError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	q, err := s.Tasks(t.Context(), "jobs", 0)
	noError(t, err)
	work(t, task.Config{Tasks: q, Logger: logger, Do: func(ctx context.Context, _ *store.Task) error { return task.Result(ctx, "refused") }})
	testkit.Until(t, "the completion is logged", func() bool { return strings.Contains(log.String(), "now marked as completed") })
	db.expectColumn(t, `select status from jobs`, "DONE")
	if got := log.String(); strings.Contains(got, "FAILED") || !strings.Contains(got, "task succeeded") {
		t.Errorf("the log is:\n%s", got)
	}
}

func TestTaskFailsIfTheTableRejectsItsExtraRun(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.exec(t, `create table jobs (id int primary key, task_type varchar(20) not null default 'mail', payload text, own_limit bigint, may_fail int not null default 1,
			status varchar(20) not null, attempts smallint not null, error text, result text, claimed_by varchar(40), claimed_at timestamp(6) null, available_at timestamp(6) null,
			check (attempts <= own_limit), check (may_fail = 1 or status <> 'FAILED'))`)
		db.exec(t, `insert into jobs (id, status, attempts, own_limit, may_fail, claimed_at) values (1, 'RUNNING', 3, 3, 1, '2020-01-01 00:00:00'),
			(2, 'PENDING', 3, 3, 1, null), (3, 'RUNNING', 3, 3, 0, '2020-01-02 00:00:00'), (4, 'RUNNING', 2, 3, 1, '2020-01-03 00:00:00')`)
		table := jobTable(func(m *rowstore.Table) { m.MaxAttempts, m.AttemptsCount, m.Workers = "own_limit", "claims", true })
		var mu sync.Mutex
		var ran []string
		work(t, task.Config{Tasks: db.tasks(t, table, 0), Do: func(_ context.Context, x *store.Task) error {
			mu.Lock()
			defer mu.Unlock()
			ran = append(ran, fmt.Sprint(x.Row, ":", x.Attempts))
			return nil
		}})
		db.until(t, "row 4 is done, and the others are rejected", `select count(*) = 3 from jobs where id = 4 and status = 'DONE' or id < 3 and status = 'FAILED'`)
		s := db.open(t, table)
		db.until(t, "row 3 is isolated", `select count(*) = 1 from outbox_row_exceptions where class = 'update_rejected'`)
		expectFailed(t, s, "1:worker_died", "2:other", "3:update_rejected")
		expectRetried(t, s, "1", 1)
		db.until(t, "row 1 is done", `select count(*) = 1 from jobs where id = 1 and status = 'DONE'`)
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(ran, []string{"4:3", "1:1"}) {
			t.Errorf("these rows and attempts ran: %v", ran)
		}
	})
}
