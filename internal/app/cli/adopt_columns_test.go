package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// The IDs contradict the creation times. Job 5 waits for a failed job, and job 7 always fails.
const richJobs = `create table jobs (id varchar(36) primary key, payload text, status varchar(12), attempts int not null, locked_at timestamp null,
		created_at timestamp null, tries int, urgency int not null, depends_on varchar(36), answer json, remark text);
	insert into jobs (id, payload, status, attempts, locked_at, created_at, tries, urgency, depends_on) values
		('z', '1', 'DONE', 1, current_timestamp, '2024-01-01 00:00:01', 3, 0, null),
		('y', '2', 'FAILED', 3, current_timestamp, '2024-01-01 00:00:02', 3, 0, null),
		('x', '3', 'RUNNING', 1, current_timestamp, '2024-01-01 00:00:03', 3, 0, null),
		('w', '4', 'PENDING', 0, null, '2024-01-01 00:00:04', 3, 0, null),
		('v', '5', 'PENDING', 0, null, '2024-01-01 00:00:05', 3, 9, 'y'),
		('u', '6', 'PENDING', 0, null, '2024-01-01 00:00:06', 3, 0, 'z'),
		('t', '7', 'PENDING', 0, null, '2024-01-01 00:00:07', 1, 0, null),
		('s', '8', 'PENDING', 0, null, '2024-01-01 00:00:08', 3, 5, null)`

const parentIsDone = "depends_on is null or exists (select 1 from jobs p where p.id = jobs.depends_on and p.status = 'DONE')"

var unusedQuestion = regexp.MustCompile(`(?m)^( +)ignore_columns: +# required: .*$`)

func TestJobTableRunsAfterItsQuestion(t *testing.T) {
	t.Parallel()
	const query = "--query=select * from jobs where status = 'PENDING' and attempts < tries and (" + parentIsDone + ") order by urgency desc, created_at"
	for name, configure := range map[string]func(t *testing.T, a *adoption, flags ...string) string{
		"file": func(t *testing.T, a *adoption, flags ...string) string {
			t.Helper()
			text := answerLikely(mustRun(t, append([]string{"adopt", "--db", a.dsn, "--table", a.table}, flags...)...))
			return unusedQuestion.ReplaceAllString(text,
				"${1}max_attempts: tries\n${1}claim_order: [urgency desc]\n${1}result: answer\n${1}where: "+parentIsDone+"\n${1}ignore_columns: [remark]")
		},
		"terminal": func(t *testing.T, a *adoption, flags ...string) string {
			t.Helper()
			out, shown, _ := adoptOnTerminal(t, a, "\n1\nnothing\n1\ntries\n3\nurgency\nresult: answer\n6\n"+parentIsDone+"\nremark\n", flags...)
			t.Log(shown)
			return out
		},
		"query": func(t *testing.T, a *adoption, flags ...string) string {
			t.Helper()
			text := answerLikely(mustRun(t, append([]string{"adopt", "--db", a.dsn, "--table", a.table, query}, flags...)...))
			return unusedQuestion.ReplaceAllString(text, "${1}result: answer\n${1}ignore_columns: [remark]")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, kind := range testkit.Variants(t, "postgres", "mysql", "sqlite") {
				t.Run(kind, func(t *testing.T) { runRichJobs(t, newAdoption(t, kind, "jobs", richJobs), configure) })
			}
		})
	}
}

func runRichJobs(t *testing.T, a *adoption, configure func(t *testing.T, a *adoption, flags ...string) string) {
	t.Helper()
	var mu sync.Mutex
	var ran []string
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the comparison below
		mu.Lock()
		defer mu.Unlock()
		w.Header().Set("Outrider-Result-In", "body")
		if ran = append(ran, string(body)); string(body) == "7" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		_, _ = io.WriteString(w, "sent ok")
	}))
	defer endpoint.Close()
	setenv(t, "OUTRIDER_DSN", a.dsn)
	setenv(t, "WEBHOOK_SECRET", "whsec_"+strings.Repeat("a", 44))
	text := configure(t, a, "--tasks", "--to", endpoint.URL)
	t.Log(text)
	file := writeConfig(t, "listen: \"off\"\n"+strings.Replace(text, "every: 1s", "every: 1ms", 1))
	mustRun(t, "migrate", "up", "-c", file)
	p := start(t, "run", "-c", file)
	testkit.Until(t, "job 7 has failed", func() bool { return a.value(t, "select status from jobs where id = 't'") == "FAILED" })
	p.signal(t, syscall.SIGTERM)
	p.end(t)
	mu.Lock()
	defer mu.Unlock()
	if got := strings.Join(ran, " "); got != "8 4 6 7" {
		t.Errorf("ran %s, want the urgent job, and then the oldest ones that wait for no other", got)
	}
	if got := a.value(t, "select answer from jobs where id = 's'"); strings.Trim(got, `"`) != "sent ok" {
		t.Errorf("the result is %q", got)
	}
	for _, f := range doctorFindings(t, "-c", file) {
		if f.Code == "index-missing" {
			a.exec(t, f.Fix)
		}
	}
	wantFindings(t, "-adopted-unused-columns -index-missing", "-c", file)
	a.exec(t, "alter table jobs add column not_before int")
	wantFindings(t, "adopted-unused-columns", "-c", file)
}

func TestUnansweredColumnsAreRefused(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "jobs", richJobs)
	setenv(t, "WEBHOOK_SECRET", "whsec_"+strings.Repeat("a", 44))
	text := answerLikely(mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--tasks", "--to", "http://127.0.0.1:1"))
	if code, _, errs := runWithInput(t, "", "config", "validate", "-c", writeConfig(t, text)); code == exitOK || !strings.Contains(errs, "ignore_columns") {
		t.Errorf("exit %d: %s", code, errs)
	}
	for answer, reported := range map[string]bool{"": false, "ignore_columns: (none)": true, "ignore_columns: []": true, "ignore_columns: [tries]": true} {
		_, out, errs := runWithInput(t, "", "adopt", "--check", "--table", a.table, "-c", writeConfig(t, unusedQuestion.ReplaceAllString(text, "${1}"+answer)))
		if strings.Contains(out, "unused-columns") != reported || !strings.Contains(out, "no-index") {
			t.Errorf("with %q, want a finding: %v\n%s%s", answer, reported, out, errs)
		}
	}
}
