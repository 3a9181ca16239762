package adopt

import (
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func lookAtJobs(t *testing.T, kind, script string) *Report {
	t.Helper()
	db, dialect := open(t, kind)
	execScript(t, db, script)
	r, err := LookTasks(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func questionFor(r *Report, key string) Question {
	if i := slices.IndexFunc(r.questions, func(q Question) bool { return q.Key == key }); i >= 0 {
		return r.questions[i]
	}
	return Question{}
}

func TestConstraintsThatRejectAWorker(t *testing.T) {
	t.Parallel()
	const table = `create table t (id int primary key, payload text, status varchar(20) not null default 'pending', attempt int not null default 0,
		max_attempts int not null default 3, locked_at timestamp null, mutex varchar(20), check (attempt >= 0), check (attempt <= max_attempts));
		insert into t (id, status, attempt, locked_at) values (1, 'pending', 0, null), (2, 'running', 1, current_timestamp), (3, 'done', 1, current_timestamp), (4, 'failed', 3, current_timestamp);
		`
	for _, kind := range testkit.Variants(t, "postgres", "mysql", "sqlite") {
		for index, want := range map[string]string{
			"(mutex) where status = 'running'":               "claim",
			"(mutex) where status = 'pending'":               "retry",
			"(mutex, status)":                                "claim retry",
			"(mutex) where status in ('pending', 'running')": "",
			"(mutex)": "",
		} {
			if kind == "mysql" && strings.Contains(index, "where") {
				continue
			}
			r := lookAtJobs(t, kind, table+"create unique index x on t "+index)
			if err := r.Answer("max_attempts", "max_attempts"); err != nil {
				t.Fatal(err)
			}
			var checks, rejected []string
			for _, f := range r.Finding {
				switch f.Name {
				case "task-check":
					checks = append(checks, f.What)
				case "task-unique":
					rejected = append(rejected, strings.Fields(f.What)[5])
				}
			}
			if got := strings.Join(rejected, " "); got != want || len(checks) != 1 || !strings.Contains(checks[0], "without its extra run") {
				t.Errorf("%s: %s: the index rejects %q, want %q; the checks are %q", kind, index, got, want, checks)
			}
		}
	}
}

func TestScheduledJobsArePendingByDefault(t *testing.T) {
	t.Parallel()
	r := lookAtJobs(t, "postgres", `create type job_state as enum ('available', 'scheduled', 'running', 'retryable', 'completed', 'discarded');
		create table t (id int primary key, args text, state job_state not null default 'available', attempt int not null default 0, scheduled_at timestamptz not null default now());
		insert into t (id, state) values (1, 'completed'), (2, 'available')`)
	if q := questionFor(r, "status.pending"); q.Default != "[available, retryable, scheduled]" {
		t.Errorf("the default is %q:\n%s", q.Default, mappingText(r))
	}
}
