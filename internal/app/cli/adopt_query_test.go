package cli

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/cli/setup"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// Rows 2 and 3 are pending, and the claim on row 4 has expired.
const visitOutbox = `create table visit_outbox (id int primary key, aggregate_id varchar(20), payload text, status varchar(20) not null, saga varchar(20),
		locked_at timestamp null, valid_to timestamp null, created_at timestamp null);
	insert into visit_outbox values (1, 'a', '1', 'SENT', 'OK', null, null, '2020-01-01'), (2, 'a', '2', 'NEW', 'OK', null, null, '2020-01-03'),
		(3, 'a', '3', 'NEW', 'OK', null, '2037-01-01', '2020-01-02'), (4, 'b', '4', 'PROCESSING', 'OK', '2020-01-05', null, '2020-01-04'),
		(5, 'c', '5', 'PROCESSING', 'OK', current_timestamp, null, '2020-01-05'), (6, 'd', '6', 'NEW', 'UNDONE', null, null, '2020-01-06'),
		(7, 'e', '7', 'NEW', 'OK', null, '2020-02-01', '2020-01-07'), (8, 'f', '8', 'NEW', 'OK', null, null, current_timestamp)`

// newAdoptionOn is newAdoption that also knows MariaDB.
func newAdoptionOn(t *testing.T, kind, table, script string) *adoption {
	t.Helper()
	if kind != "mariadb" {
		return newAdoption(t, kind, table, script)
	}
	a := &adoption{table: table, dsn: testdb.MariaDB(t)}
	var err error
	if a.db, err = mystore.OpenDB(a.dsn); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.db.Close() })
	a.exec(t, script)
	return a
}

// adoptJSON runs adopt with some standard input, and returns its report or its error message.
func adoptJSON(t *testing.T, input string, args ...string) (view setup.AdoptView, message string) {
	t.Helper()
	var out, errOut strings.Builder
	Run(t.Context(), append([]string{"adopt", "--output=json"}, args...), strings.NewReader(input), &out, &errOut)
	if errOut.Len() == 0 {
		if err := json.Unmarshal([]byte(out.String()), &view); err != nil {
			t.Fatal(err)
		}
	}
	return view, errOut.String()
}

func evidenceOf(view setup.AdoptView, finding string) string {
	if i := slices.IndexFunc(view.Findings, func(f adopt.Finding) bool { return f.Name == finding }); i >= 0 {
		return view.Findings[i].Evidence
	}
	return ""
}

func TestAdoptQuery(t *testing.T) {
	t.Parallel()
	const mysqlHourAgo = "now() - interval 1 hour"
	for kind, hourAgo := range map[string]string{"postgres": "now() - interval '1 hour'", "mysql": mysqlHourAgo, "mariadb": mysqlHourAgo, "sqlite": "datetime('now', '-1 hour')"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := newAdoptionOn(t, kind, "visit_outbox", visitOutbox)
			claim := fmt.Sprintf(`update visit_outbox set status = ? where id in (
				select v1_0.id from visit_outbox v1_0 where (v1_0.status = 'NEW' or v1_0.status = 'PROCESSING' and v1_0.locked_at < %[1]s) -- stuck
				and v1_0.saga = 'OK' and (v1_0.valid_to is null or v1_0.valid_to > current_timestamp) and v1_0.created_at < %[1]s
				order by v1_0.created_at limit ? for update skip locked);`, hourAgo)
			view, message := adoptJSON(t, claim, "--db", a.dsn, "--table", a.table, "--to=log:", "--query", "-")
			if q := view.Query; q == nil || q.Both != 3 || q.OnlyQuery+q.OnlyMapping != 0 {
				t.Fatalf("%+v %+v %s", view, q, message)
			}
			for _, want := range []string{`where: "saga = 'OK'"`, "order: [created_at]", "expires_at: valid_to", "min_age: 1h", "claimed_at: locked_at", "stuck_after: 1h", "select the same rows"} {
				if !strings.Contains(view.Config, want) {
					t.Errorf("no %q in\n%s", want, view.Config)
				}
			}
			if got := a.value(t, `select count(*) from visit_outbox where status = 'NEW'`); got != "5" {
				t.Errorf("%s rows are still NEW", got)
			}

			// The output is a valid file, and its mapping is compared with another query.
			path := filepath.Join(t.TempDir(), "poll.sql")
			if err := os.WriteFile(path, []byte(`select * from visit_outbox where status = 'NEW' and id <> 3`), 0o600); err != nil {
				t.Fatal(err)
			}
			file := writeConfig(t, "listen: \"off\"\n"+answerLikely(view.Config))
			view, message = adoptJSON(t, "", "-c", file, "--table", a.table, "--check", "--query", "@"+path)
			if evidenceOf(view, "query-unsent") != "3 rows, such as ID 6" || evidenceOf(view, "query-extra") != "2 rows, such as ID 3" {
				t.Errorf("%+v %s", view, message)
			}

			for query, want := range map[string]string{
				"select * from visit_outbox where status = ?":       "placeholders whose values are unknown: status = ?",
				"select * from visit_outbox where createdAt > '20'": "refuses the query's condition",
				"": "the query is empty",
			} {
				if _, message := adoptJSON(t, "", "--db", a.dsn, "--table", a.table, "--query="+query); !strings.Contains(message, want) {
					t.Errorf("%s: got %q, want %q", query, message, want)
				}
			}
			if kind != "sqlite" {
				return // a relay is costly, and does the same on each database
			}
			mustRun(t, "migrate", "up", "-c", file)
			if got := a.deliver(t, file, "id in (2, 3, 4) and status <> 'SENT'"); strings.Replace(strings.Replace(got, "4 ", "", 1), " 4", "", 1) != "3 2" {
				t.Errorf("the relay sent %s; want 3 before 2, and 4", got)
			}
		})
	}
}

func TestAdoptQueryIsReadOnly(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "visit_outbox", visitOutbox+`; create table calls (n int);
		create function counted() returns boolean language sql as 'insert into calls values (1) returning true'`)
	view, message := adoptJSON(t, "", "--db", a.dsn, "--table", a.table, "--query", "select * from visit_outbox where status = 'NEW' and counted()")
	if !strings.Contains(evidenceOf(view, "query-unchecked")+message, "read-only") || a.value(t, `select count(*) from calls`) != "0" {
		t.Errorf("%+v %s", view, message)
	}
}

// resetStatistics empties the server's statistics, which other tests fill, and reports whether the server keeps any.
func resetStatistics(t *testing.T, kind string, db *sql.DB) bool {
	t.Helper()
	enabled, reset := `select @@performance_schema`, `truncate performance_schema.events_statements_summary_by_digest`
	if kind == "postgres" {
		enabled, reset = `select current_setting('shared_preload_libraries') like '%pg_stat_statements%'`, `create extension pg_stat_statements; select pg_stat_statements_reset()`
	}
	var keeps bool
	err := db.QueryRow(enabled).Scan(&keeps)
	if err == nil && keeps {
		_, err = db.Exec(reset)
	}
	if err != nil {
		t.Fatal(err)
	}
	return keeps
}

func TestAdoptShowsStatements(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql", "mariadb") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := newAdoptionOn(t, kind, "shop_outbox", shopOutbox+`; create table shop_outbox_archive (id int)`)
			args := []string{"adopt", "--db", a.dsn, "--table", a.table, "--to=log:"}
			keeps := resetStatistics(t, kind, a.db)
			if text := mustRun(t, args...); !keeps {
				if !strings.Contains(text, "# The publisher's statements cannot be read from p") {
					t.Error(text)
				}
				const reason = "the server keeps no statement statistics; restart it with scripts/servers"
				if os.Getenv("CI") != "" || os.Getenv(testdb.EnvRequire) != "" {
					t.Fatal(reason)
				}
				t.Skip(reason)
			}
			mustRun(t, append(args, "--preview")...)
			mustRun(t, append(args, "--query", "select * from shop_outbox where status = 'NEW' and topic <> 'x'")...)
			mark := map[string]string{"postgres": `"`, "mysql": "`", "mariadb": "`"}[kind]
			for statement, calls := range map[string]int{
				"update shop_outbox set status = 'SENT' where id = 99": 4,
				"select o.id from shop_outbox o -- poll\n where o.status = 'NEW' and (o.next_retry_at is null or o.next_retry_at < current_timestamp) order by o.id limit 10": 3,
				"select topic as " + mark + "x\nlisten: \x1b" + mark + " from shop_outbox where topic = 'x'":                                                                  1,
				"select id from shop_outbox_archive order by id limit 1":                                                                                                      5,
			} {
				for range calls {
					a.exec(t, statement)
				}
			}
			view, message := adoptJSON(t, "", args[1:]...)
			s := view.Statistics
			if s == nil || len(s.Statements) != 3 || s.Statements[0].Calls != 4 || s.Statements[1].Calls != 3 || s.Poll != s.Statements[1].Text {
				t.Fatalf("%+v %s", s, message)
			}
			text := mustRun(t, args...)
			if !strings.Contains(text, "#   4 calls: ") || !strings.Contains(text, "#   --query '") || strings.Contains(text, "\x1b") || strings.Contains(text, "\nlisten: ") != strings.Contains(view.Config, "\nlisten: ") {
				t.Error(text)
			}
			mustRun(t, "config", "validate", "-c", writeConfig(t, answerShop(text)))

			query := strings.Replace(strings.Replace(s.Poll, "$1", "?", 1), "?", "'NEW'", 1)
			if view, message := adoptJSON(t, "", append(args[1:], "--query", query)...); view.Query == nil || view.Query.Both != 2 {
				t.Errorf("%s: %+v %s", query, view, message)
			}

			file := writeConfig(t, answerShop(text)+"listen: \"off\"\n")
			mustRun(t, "migrate", "up", "-c", file)
			a.deliver(t, file, "id in (2, 3) and status = 'NEW'")
			view, _ = adoptJSON(t, "", args[1:]...)
			if s := view.Statistics; len(s.Statements) != 4 { // deliver adds one
				t.Errorf("statements of the relay are listed: %+v", s)
			}
		})
	}
}
