package cli

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// jobTable is a table that a worker cannot use as it is. The rows get their IDs in order.
type jobTable struct {
	name, kinds    string
	before         string // statements before CREATE TABLE
	columns, query string
	rows           []string
	prints         string // a part of the output
	late           string // what the previous scheduler does after the statements have run
	runs           string // the IDs of the rows that run
	done           string // the condition that a row was completed
	check          string // a condition that one row meets at the end
}

const allKinds = "postgres mysql mariadb sqlite"

var jobTables = []jobTable{
	{name: "no claim time", kinds: allKinds, columns: "status varchar(20) not null, retry_count int not null, created_at timestamp null",
		rows:   []string{"'COMPLETED', 0, current_timestamp", "'FAILED', 3, current_timestamp", "'PROCESSING', 0, current_timestamp", "'PENDING', 0, current_timestamp"},
		prints: "add column", runs: "4", done: "status = 'COMPLETED'", check: "status = 'PROCESSING' and claimed_at is not null"},
	{name: "only timestamps", kinds: allKinds, columns: "started_at timestamp null, finished_at timestamp null, failed_at timestamp null",
		rows: []string{"current_timestamp, current_timestamp, null", "current_timestamp, current_timestamp, current_timestamp", "current_timestamp, null, null",
			"null, null, null", "null, null, null"},
		late:   "update jobs set finished_at = current_timestamp where id = 4",
		prints: "claimed_at: started_at", runs: "5", done: "status = 'COMPLETED' and finished_at is not null", check: "status = 'FAILED' and id = 2"},
	{name: "check without values", kinds: "postgres mysql mariadb", columns: "status varchar(8) not null default 'pending' check (status in ('pending', 'sent'))",
		rows: []string{"'sent'", "'pending'"}, prints: "'pending', 'sent', 'running', 'failed'", runs: "2", done: "status = 'sent'"},
	{name: "named check", kinds: "postgres mysql mariadb", columns: "status varchar(20), constraint valid check (status in ('PENDING', 'SENT', 'FAILED'))",
		rows: []string{"'SENT'", "'PENDING'"}, prints: "drop constraint", runs: "2", done: "status = 'SENT'"},
	{name: "unchangeable check", kinds: "sqlite", columns: "status text check (status in ('PENDING', 'SENT', 'FAILED', 'CANCELLED'))",
		rows: []string{"'SENT'", "'CANCELLED'", "'FAILED'", "'PENDING'"}, prints: "column: task_status", runs: "4", done: "status = 'SENT'", check: "task_status = 'FAILED'"},
	{name: "enum", kinds: "mysql mariadb", columns: "status enum('PENDING', 'SENT', 'FAILED') collate utf8mb4_bin not null default 'PENDING' comment 'kept'",
		rows: []string{"'SENT'", "'PENDING'"}, prints: "utf8mb4_bin NOT NULL DEFAULT 'PENDING' COMMENT 'kept'", runs: "2", done: "status = 'SENT'"},
	{name: "enum type", kinds: "postgres", before: `create type "JobStatus" as enum ('PENDING', 'SENT');`, columns: `status "JobStatus" not null, attempts int not null`,
		query: "status = 'PENDING' and attempts <= 2", rows: []string{"'SENT', 0", "'PENDING', 3", "'PENDING', 0"},
		prints: "add value", runs: "3", done: "status = 'SENT'", check: "status = 'FAILED'"},
	{name: "free text", kinds: allKinds, columns: "status varchar(20) not null", rows: []string{"'SENT'", "'PENDING'"}, prints: "publishing: PROCESSING", runs: "2", done: "status = 'SENT'"},
	{name: "flag", kinds: allKinds, columns: "done boolean not null default false", rows: []string{"true", "false", "false"},
		late: "update jobs set done = true where id = 2", prints: "on_delivery", runs: "3", done: "done and status = 'COMPLETED'"},
	{name: "numeric status", kinds: allKinds, columns: "status smallint not null default 0", rows: []string{"1", "0"}, prints: `publishing: "2"`, runs: "2", done: "status = 1"},
	{name: "limit in the query", kinds: allKinds, columns: "status varchar(20) not null, attempt_count int not null, attempted_at timestamp null",
		query:  "status = 'PENDING' and attempt_count < 3",
		rows:   []string{"'COMPLETED', 1, '2020-01-01 00:00:00'", "'PROCESSING', 1, current_timestamp", "'PENDING', 3, '2020-01-01 00:00:00'", "'PENDING', 2, '2020-01-01 00:00:00'"},
		prints: "max_attempts: 3", runs: "4", done: "status = 'COMPLETED' and attempt_count = 3", check: "status = 'FAILED' and attempt_count = 3"},
	{name: "limit on failed rows", kinds: allKinds, columns: "status varchar(20) not null, retry_count int not null",
		query: "status = 'PENDING' or (status = 'FAILED' and 3 > retry_count)", rows: []string{"'DONE', 0", "'FAILED', 3", "'FAILED', 1", "'PENDING', 0"},
		prints: "max_attempts: 3", runs: "3 4", done: "status = 'DONE'", check: "status = 'DEAD' and id = 2"},
}

var printedStatement = regexp.MustCompile(`(?m)^#   ((?:alter|update) .*);$`)

func TestAdoptedJobTablesRun(t *testing.T) {
	t.Parallel()
	for _, x := range jobTables {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			if !slices.Contains([]string{"no claim time", "only timestamps", "enum", "limit in the query"}, x.name) {
				testkit.FullOnly(t, "TestAdoptedJobTablesRun/only_timestamps")
			}
			for _, kind := range testkit.Variants(t, strings.Fields(x.kinds)...) {
				t.Run(kind, func(t *testing.T) { x.run(t, kind) })
			}
		})
	}
}

func (x jobTable) run(t *testing.T, kind string) {
	t.Helper()
	rows := make([]string, len(x.rows))
	for i, row := range x.rows {
		rows[i] = fmt.Sprintf(`(%d, '{"job":%[1]d}', %s)`, i+1, row)
	}
	a := newAdoptionOn(t, kind, "jobs", x.before+"create table jobs (id int primary key, payload text, "+x.columns+"); insert into jobs values "+strings.Join(rows, ", "))
	var mu sync.Mutex
	var ran []string
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the comparison below
		mu.Lock()
		defer mu.Unlock()
		ran = append(ran, strings.Trim(string(body), `{}":job`))
	}))
	defer endpoint.Close()
	setenv(t, "OUTRIDER_DSN", a.dsn)
	setenv(t, "WEBHOOK_SECRET", "whsec_"+strings.Repeat("a", 44))
	args := []string{"adopt", "--tasks", "--db", a.dsn, "--table", "jobs", "--to", endpoint.URL}
	if x.query != "" {
		args = append(args, "--query", "select * from jobs where "+x.query+" order by id")
	}
	text := answerLikely(mustRun(t, args...))
	t.Log(text)
	if !strings.Contains(text, x.prints) || regexp.MustCompile(`destination|not-seen|query-(extra|unsent|unchecked)`).MatchString(text) {
		t.Fatalf("want %q, no destination, and agreement with the query", x.prints)
	}
	for _, statement := range printedStatement.FindAllStringSubmatch(text, -1) {
		a.exec(t, statement[1])
	}
	a.exec(t, cmp.Or(x.late, "select 1"))

	file := writeConfig(t, "listen: \"off\"\n"+strings.Replace(text, "every: 1s", "every: 1ms", 1))
	mustRun(t, "migrate", "up", "-c", file)
	p := start(t, "run", "-c", file)
	want := strings.Fields(x.runs) // they have the highest IDs, so any other row would run before them
	testkit.Until(t, "the tasks are completed", func() bool {
		return a.value(t, "select count(*) from jobs where id in ("+strings.Join(want, ", ")+") and "+x.done) == fmt.Sprint(len(want))
	})
	p.signal(t, syscall.SIGTERM)
	code := p.end(t)
	mu.Lock()
	defer mu.Unlock()
	if slices.Sort(ran); code != exitOK || !slices.Equal(ran, want) || strings.Contains(p.said(), "column-unfit") {
		t.Errorf("exit %d after running %v, want %v:\n%s", code, ran, want, p.said())
	}
	if x.check != "" && a.value(t, "select count(*) from jobs where "+x.check) != "1" {
		t.Errorf("want one row with %s", x.check)
	}
}

func TestAdoptedJobTableThatDeletes(t *testing.T) {
	t.Parallel()
	testkit.FullOnly(t, "TestAdoptedJobTablesRun/only_timestamps")
	a := newAdoption(t, "postgres", "jobs", `create table jobs (id int primary key, payload text); insert into jobs values (1, '{}')`)
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer endpoint.Close()
	setenv(t, "OUTRIDER_DSN", a.dsn)
	setenv(t, "WEBHOOK_SECRET", "whsec_"+strings.Repeat("a", 44))
	view, message := adoptJSON(t, "", "--tasks", "--db", a.dsn, "--table", a.table, "--to", endpoint.URL)
	if len(view.Changes) != 1 {
		t.Fatalf("want one statement: %v, %s", view.Changes, message)
	}
	a.exec(t, view.Changes[0])
	file := writeConfig(t, "listen: \"off\"\n"+answerLikely(view.Config))
	mustRun(t, "migrate", "up", "-c", file)
	a.deliver(t, file, "id = 1")
}

func TestAdoptKeepsRowsWithPlannedRetry(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "note_outbox", `create table note_outbox (id serial primary key, aggregate_id text, payload text, status text, attempts int, next_retry_at timestamptz);
		insert into note_outbox select i, i, i, case when i < 9 then 'SENT' when i = 9 then 'FAILED' else 'PENDING' end,
			4 * (i = 9)::int, case when i = 9 then now() + interval '30 min' end from generate_series(1, 10) i`)
	args := []string{"adopt", "--db", a.dsn, "--table", a.table,
		"--query", "select * from note_outbox where status in ('PENDING', 'FAILED') and (next_retry_at is null or next_retry_at <= now())"}
	if text := mustRun(t, args...); !strings.Contains(text, `- "attempts < 4"  (excludes 1 unfinished row)`+"\n") {
		t.Errorf("want the limit as a choice, but not as the default:\n%s", text)
	}
	if text := mustRun(t, append(args, "--preview")...); !strings.Contains(text, "2 (1 now, 1 when due)") {
		t.Errorf("with the default answers, both rows must be sent:\n%s", text)
	}
}

func TestUnfitColumnsAreReported(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "jobs", `create table jobs (id int primary key, payload text, status varchar(20), attempts tinyint not null,
			attempted_at timestamp null, failed_cause enum('INVALID_TOKEN', 'RETRY_EXCEEDED'));
		insert into jobs values (1, '{}', 'PENDING', 0, null, null)`)
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer endpoint.Close()
	configure := func(keys string, maxAttempts int) string {
		return writeConfig(t, fmt.Sprintf(`listen: "off"
sources:
  - name: jobs
    mysql: {dsn: %q}
    table: {name: jobs, payload: payload, status: {publishing: PROCESSING, failed: FAILED}, attempts: attempts, claimed_at: attempted_at%s}
workers: [{name: tasks, url: %q, http: {allow: [127.0.0.1/32]}, max_attempts: %d}]
`, a.dsn, keys, endpoint.URL, maxAttempts))
	}
	file := configure(", error: failed_cause", 130)
	mustRun(t, "migrate", "up", "-c", file)
	p := start(t, "run", "-c", file)
	testkit.Until(t, "the task is completed", func() bool { return a.value(t, "select status from jobs") == "PUBLISHED" })
	p.signal(t, syscall.SIGTERM)
	p.end(t)
	for from, text := range map[string]string{"run": p.said(), "doctor": fmt.Sprint(doctorFindings(t, "-c", file))} {
		if strings.Count(text, "adopted-column-unfit") != 2 || !strings.Contains(text, "only up to 127, and max_attempts is 130") || !strings.Contains(text, "column failed_cause") {
			t.Errorf("%s must report the counter and the error column:\n%s", from, text)
		}
	}
	wantFindings(t, "-adopted-column-unfit", "-c", configure("", 127))
}
