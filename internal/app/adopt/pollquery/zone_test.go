package pollquery

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pendingQuestion(r *adopt.Report) adopt.Question {
	for _, q := range r.Questions() {
		if q.Key == "status.pending" {
			return q
		}
	}
	return adopt.Question{}
}

// The application is nine hours east of the server.
func TestJobsInLocalTime(t *testing.T) {
	t.Parallel()
	for _, x := range []struct {
		dialect           outrider.Dialect
		driver, dsn, time string
	}{
		{outrider.MySQL, "mysql", testdb.MySQLDriverDSN(t, testdb.MySQL(t)), "datetime"},
		{outrider.Postgres, "pgx", testdb.Postgres(t), "timestamp"},
	} {
		t.Run(x.driver, func(t *testing.T) {
			t.Parallel()
			db, err := sql.Open(x.driver, x.dsn)
			must(t, err)
			defer db.Close()
			exec := func(statement string) {
				_, err := db.Exec(strings.NewReplacer("NOW", "now() + interval '9' hour", "TIME", x.time).Replace(statement))
				must(t, err)
			}
			exec(`create table jobs (id int primary key, payload text, status varchar(20), attempts int, next_retry_at TIME, locked_at TIME, created_at TIME, fire_time TIME)`)
			exec(`insert into jobs values (1, '1', 'DONE', 0, null, NOW, NOW, NOW), (2, '2', 'RUNNING', 0, null, NOW, NOW, NOW),
				(3, '3', 'PENDING', 0, null, null, NOW, NOW - interval '1' hour), (4, '4', 'FAILED', 3, NOW - interval '2' hour, null, NOW - interval '3' hour, NOW),
				(5, '5', 'PENDING', 0, null, null, NOW, NOW + interval '1' hour)`)
			table, err := ReadTable(t.Context(), db, x.dialect, "jobs")
			must(t, err)
			infer := func(facts adopt.Facts) *adopt.Report {
				facts.Tasks = true
				r, err := adopt.Infer(t.Context(), db, x.dialect, "jobs", facts)
				must(t, err)
				return r
			}
			guess := infer(adopt.Facts{})
			if text := fmt.Sprint(pendingQuestion(guess), guess.Finding); guess.Table.Zone != "+09:00" || strings.Contains(text, "future in 1") || strings.Contains(text, "future next") {
				t.Errorf("in zone %s, a past retry counts as planned: %s", guess.Table.Zone, text)
			}

			exec(`update jobs set next_retry_at = NOW + interval '1' hour where id = 4`)
			for _, condition := range []string{"fire_time < current_timestamp", "fire_time between current_date - interval '2' day and now()",
				"(fire_time is null or CURRENT_TIMESTAMP(6) - interval '5' minute > fire_time)"} {
				q, err := Parse("select * from jobs where status = 'PENDING' and "+condition, table)
				must(t, err)
				r := infer(q.Facts(guess))
				if c := q.Compare(t.Context(), db, r); c == nil || c.Both != 1 || c.OnlyMapping+c.OnlyQuery > 0 || strings.Contains(fmt.Sprint(r.Finding), "query-zone") {
					t.Errorf("where %s: got %+v, want one due job", r.Table.Where, c)
				}
				if got := pendingQuestion(r).Default; strings.Contains(got, "FAILED") {
					t.Errorf("the default %s contradicts the query", got)
				}
				must(t, r.Answer("zone", `"+10:00"`))
				if !strings.Contains(r.Table.Where, "+10:00") {
					t.Errorf("where does not follow the answer for zone: %s", r.Table.Where)
				}
			}

			exec(`update jobs set status = 'UNRECOVERABLE' where id = 4`)
			choices := pendingQuestion(infer(adopt.Facts{})).Choices
			if !slices.ContainsFunc(choices, func(c adopt.Choice) bool { return c.Mapping == "status.pending: PENDING" }) {
				t.Errorf("every choice makes an unknown value pending: %v", choices)
			}
		})
	}
}

// Only the query's condition reads the column hold. Its type can differ from that of the mapped time.
func TestZoneIsOfferedForTimesInTheCondition(t *testing.T) {
	t.Parallel()
	db, err := sql.Open("mysql", testdb.MySQLDriverDSN(t, testdb.MySQL(t)))
	must(t, err)
	defer db.Close()
	for i, x := range []struct{ created, hold, condition string }{
		{"timestamp", "timestamp", "(hold is null or now() > hold)"},
		{"timestamp", "datetime", "(hold is null or hold < current_timestamp - interval 1 minute)"},
		{"datetime", "timestamp", "hold between now() - interval 1 day and now()"},
	} {
		name := fmt.Sprint("events_", i)
		_, err := db.Exec(fmt.Sprintf(`create table %s (id int primary key, payload text, status varchar(20), created_at %s null, hold %s null)`, name, x.created, x.hold))
		must(t, err)
		_, err = db.Exec(`insert into ` + name + ` values (1, '{}', 'SENT', now() + interval 9 hour, null), (2, '{}', 'PENDING', now() + interval 9 hour, now() + interval 8 hour)`)
		must(t, err)
		table, err := ReadTable(t.Context(), db, outrider.MySQL, name)
		must(t, err)
		q, err := Parse("select * from "+name+" where status = 'PENDING' and "+x.condition, table)
		must(t, err)
		guess, err := adopt.Look(t.Context(), db, outrider.MySQL, name)
		must(t, err)
		r, err := adopt.Infer(t.Context(), db, outrider.MySQL, name, q.Facts(guess))
		must(t, err)
		for _, question := range r.Questions() {
			if strings.HasSuffix(question.Key, "zone") {
				must(t, r.Answer(question.Key, question.Choices[0].Answer))
			}
		}
		if c := q.Compare(t.Context(), db, r); c == nil || c.Both != 1 || strings.Contains(fmt.Sprint(r.Finding), "query-zone") {
			t.Errorf("%+v: where %s gives %+v and the findings %v, want one due row", x, r.Table.Where, c, r.Finding)
		}
	}
}
