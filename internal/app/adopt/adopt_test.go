package adopt

import (
	"cmp"
	"context"
	"database/sql"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // database/sql's "pgx"
	_ "modernc.org/sqlite"             // and "sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
)

var ages = regexp.MustCompile(`\d+ days old`)

var update = flag.Bool("update", false, "write what is inferred")

// Tables as libraries and teams have published them, and what is inferred of each. The
// store accepts the mapping.
func TestPublishedTables(t *testing.T) {
	files, err := filepath.Glob("testdata/*/*.sql")
	if err != nil || len(files) < 15 {
		t.Fatalf("%d tables, %v", len(files), err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(strings.TrimPrefix(file, "testdata/"), ".sql")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ddl, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			db, dialect := open(t, filepath.Base(filepath.Dir(file)))
			first, rest, _ := strings.Cut(string(ddl), "\n")
			for _, q := range strings.SplitAfter(strings.TrimSpace(rest), ";\n") {
				if _, err := db.ExecContext(t.Context(), q); err != nil {
					t.Fatalf("%s: %v", q, err)
				}
			}
			r, err := Look(t.Context(), db, dialect, strings.TrimPrefix(first, "-- "))
			if err != nil {
				t.Fatal(err)
			}
			var b strings.Builder
			fmt.Fprintf(&b, "library: %s\n", r.Preset)
			r.WriteMapping(&b, "")
			fmt.Fprintln(&b, strings.Join(r.Notes, "\n"))
			for _, f := range r.Finding {
				fmt.Fprintf(&b, "%s: %s\n  evidence: %s\n  fix: %s\n", f.Name, f.What, f.Evidence, f.Fix)
			}
			if r.Preset == "" { // package library answers, loads and runs the mappings of libraries
				answerAll(t, r, nil)
				if err := rowstore.Check(t.Context(), db, dialect, r.Table); err != nil {
					t.Errorf("the store refuses the mapping: %v", err)
				}
				if err := rowstore.CheckUse(t.Context(), db, dialect, r.Table, rowstore.Use{Relay: !r.Tasks, Retention: true}); err != nil {
					t.Errorf("a relay does not start with the mapping: %v", err)
				}
				if again := judge(t, dialect, db, r); !slices.Equal(again, names(r.Finding)) {
					t.Errorf("of the mapping as it is written %v is found, before it was %v", again, names(r.Finding))
				}
			}
			text := ages.ReplaceAllString(b.String(), "N days old")
			golden := strings.TrimSuffix(file, ".sql") + ".golden"
			if *update {
				if err := os.WriteFile(golden, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil || string(want) != text {
				t.Errorf("inferred:\n%s\nwant:\n%s (%v)", text, want, err)
			}
		})
	}
}

// judge reads the mapping as a file has it, and gives what is found of it. That its zone is the
// application's is taken for said then.
func judge(t *testing.T, dialect outrider.Dialect, db *sql.DB, r *Report) []string {
	t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "sources:\n  - name: x\n    %s:\n      %s\n", dialect, map[outrider.Dialect]string{outrider.Postgres: "dsn: postgres://x/x", outrider.MySQL: "dsn: mysql://x/x", outrider.SQLite: "path: x"}[dialect])
	r.WriteMapping(&b, "    ")
	b.WriteString("destinations: [{name: out, log: {}}]\n")
	file := filepath.Join(t.TempDir(), "x.yaml")
	if err := os.WriteFile(file, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(file)
	if err != nil {
		t.Fatalf("%v in\n%s", err, b.String())
	}
	again, err := Judge(t.Context(), db, dialect, *c.Sources[0].Table)
	if err != nil {
		t.Fatal(err)
	}
	out := names(again.Finding)
	for _, inferredOnly := range []string{"no-key", "no-zone"} {
		if i := slices.Index(names(r.Finding), inferredOnly); i >= 0 {
			out = slices.Insert(out, i, inferredOnly)
		}
	}
	return out
}

func names(findings []Finding) (out []string) {
	for _, f := range findings {
		out = append(out, f.Name)
	}
	return out
}

func open(t *testing.T, kind string) (*sql.DB, outrider.Dialect) {
	t.Helper()
	var db *sql.DB
	var err error
	dialect := outrider.Postgres
	switch kind {
	case "postgres":
		db, err = sql.Open("pgx", testdb.Postgres(t)+"&timezone=UTC")
	case "mysql":
		dialect = outrider.MySQL
		db, err = mystore.OpenDB(testdb.MySQL(t))
	case "mariadb":
		dialect = outrider.MySQL
		db, err = mystore.OpenDB(testdb.MariaDB(t))
	default:
		dialect = outrider.SQLite
		db, err = sql.Open("sqlite", filepath.Join(t.TempDir(), "db"))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db, dialect
}

// A table without rows shows its words by a check, or by whose it is; rows in a state of which
// the mapping does not know are told of.
func TestWordsOfStates(t *testing.T) {
	columns := ` (id bigint primary key, aggregate_id varchar(9), event_type varchar(9), payload varchar(99), locked_by varchar(9), status varchar(20)`
	for _, kind := range []string{"postgres", "mariadb", "sqlite"} { // the oldest MySQL that serves keeps no checks
		t.Run(kind, func(t *testing.T) {
			db, dialect := open(t, kind)
			for _, q := range []string{
				`create table told` + columns + ` check (status in ('OPEN', 'READY', 'IN_PROGRESS', 'SENT', 'DEAD')))`,
				`create table silent` + columns + `)`,
				`create table cap (Id bigint primary key, Name varchar(9), Content varchar(99), Retries int, Added timestamp, ExpiresAt timestamp null, StatusName varchar(20))`,
			} {
				if _, err := db.ExecContext(t.Context(), q); err != nil {
					t.Fatal(err)
				}
			}
			check := func(table, want string) *Report {
				t.Helper()
				r, err := Look(t.Context(), db, dialect, table)
				if err != nil {
					t.Fatal(err)
				}
				s := r.Table.Status
				if got := strings.Join([]string{s.Pending, s.Publishing, s.Published, s.Failed}, " "); got != want {
					t.Errorf("the words of %s are %s, want %s", table, got, want)
				}
				return r
			}
			check("told", "READY  SENT DEAD")
			check("silent", "PENDING PUBLISHING PUBLISHED FAILED")
			check("cap", "Scheduled  Succeeded ")
			if _, err := db.ExecContext(t.Context(), `insert into silent (id, status) values (1, 'NEW'), (2, 'DONE')`); err != nil {
				t.Fatal(err)
			}
			check("silent", "NEW PUBLISHING DONE FAILED")
			if _, err := db.ExecContext(t.Context(), `insert into told (id, status) values (1, 'READY'), (2, 'OPEN'), (3, 'OPEN'), (4, 'SENT')`); err != nil {
				t.Fatal(err)
			}
			r := check("told", "READY  SENT DEAD")
			if i := slices.IndexFunc(r.Finding, func(f Finding) bool { return f.Name == "unknown-state" }); i < 0 || r.Finding[i].Evidence != "2 OPEN" {
				t.Errorf("%+v", r.Finding)
			}
		})
	}
}

// A new row waits to be sent: what it has is the word for that, though no row may have it now.
func TestWordOfNewRows(t *testing.T) {
	for _, kind := range []string{"postgres", "mysql", "mariadb", "sqlite"} {
		t.Run(kind, func(t *testing.T) {
			db, dialect := open(t, kind)
			for i, x := range []struct{ column, rows, want string }{
				{"default 'NEW'", "SENT ERROR", "NEW SENT ERROR"},
				{"default 'RAW'", "SENT ERROR", "RAW SENT ERROR"},
				{"default 'RAW'", "", "RAW PUBLISHED FAILED"},
				{"default 'NONE'", "PENDING SENT", "PENDING SENT FAILED"},
				{"default 'SENT'", "SENT", "PENDING SENT FAILED"},
				{"default null", "SENT", "PENDING SENT FAILED"},
				{"", "SENT", "PENDING SENT FAILED"},
			} {
				table := fmt.Sprint("t", i)
				queries := []string{`create table ` + table + ` (payload varchar(9), id int primary key, state varchar(20) ` + x.column + `)`}
				for n, word := range strings.Fields(x.rows) {
					queries = append(queries, fmt.Sprintf(`insert into %s values ('', %d, '%s')`, table, n, word))
				}
				for _, q := range queries {
					if _, err := db.ExecContext(t.Context(), q); err != nil {
						t.Fatal(err)
					}
				}
				r, err := Look(t.Context(), db, dialect, table)
				if err != nil {
					t.Fatal(err)
				}
				s := r.Table.Status
				if got := strings.Join([]string{s.Pending, s.Published, s.Failed}, " "); got != x.want {
					t.Errorf("%s with rows %q: the words are %q, want %q", x.column, x.rows, got, x.want)
				}
			}
		})
	}
}

// What is no table of events is said to be none.
func TestNoEvents(t *testing.T) {
	db, dialect := open(t, "sqlite")
	if _, err := db.ExecContext(t.Context(), `create table users (id integer primary key, email text)`); err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{"users", "nothing"} {
		if r, err := Look(context.Background(), db, dialect, table); err == nil || outrider.Hint(err) == "" {
			t.Errorf("%s: %+v, %v", table, r, err)
		}
	}
}

// answerAll answers every question, and returns their keys. A question that answers lacks gets its
// default, or else its last choice.
func answerAll(t *testing.T, r *Report, answers map[string]string) string {
	t.Helper()
	var keys []string
	for len(r.Questions()) > 0 {
		q := r.Questions()[0]
		t.Logf("%+v", q)
		answer := cmp.Or(answers[q.Key], q.Default)
		if answer == "" && len(q.Choices) > 0 {
			answer = q.Choices[len(q.Choices)-1].Answer
		}
		if err := r.Answer(q.Key, answer); err != nil || slices.Contains(keys, q.Key) {
			t.Fatalf("%s: %s after %v: %v", q.Key, answer, keys, err)
		}
		keys = append(keys, q.Key)
	}
	return strings.Join(keys, " ")
}
