package adopt

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Of the examples' tables, which have no rows yet, the words are those that the examples use.
func TestWordsOfExamples(t *testing.T) {
	t.Setenv("OUTRIDER_DB", "postgres://x/x")
	for _, x := range [][2]string{{"orders", "postgres"}, {"orders", "mysql"}, {"events", "postgres"}} {
		t.Run(x[0]+" "+x[1], func(t *testing.T) {
			folder := filepath.Join("../../../examples/adopted", x[0])
			c, err := config.Load(filepath.Join(folder, "outrider.yaml"))
			if err != nil {
				t.Fatal(err)
			}
			db, dialect := open(t, x[1])
			testdb.Script(t, db, filepath.Join(folder, x[1]+".sql"))
			want := c.Sources[0].Table
			r, err := Look(t.Context(), db, dialect, want.Name)
			if err != nil {
				t.Fatal(err)
			}
			if *r.Table.Status != *want.Status {
				t.Errorf("%+v, want %+v", *r.Table.Status, *want.Status)
			}
			var b strings.Builder
			r.WriteMapping(&b, "")
			if text := b.String(); !strings.Contains(text, "no values found") || strings.Count(text, "assumed") < 3 && x[0] == "orders" {
				t.Errorf("it is not said that no row shows them:\n%s", text)
			}
		})
	}
}

// wordsCase is a status column, the words that rows have, and those of the mapping: pending,
// published and failed. "?" marks one that adopt asks for.
type wordsCase struct{ column, rows, want string }

// A word that no row has is the usual one, spelled like the others, unless something speaks
// against it.
func TestWordsNotSeen(t *testing.T) {
	checkWords(t, "postgres", []wordsCase{
		{"status text", "new sent", "new sent failed"},
		{"status text", "New Sent", "New Sent Failed"},
		{"status text", "SENT", "PENDING? SENT FAILED"},
		{"status text", "SENT CANCELLED", "PENDING? SENT FAILED"},
		{"status varchar(5) default 'new'", "", "new done? error"},
		{"status char(1)", "", "? ? "},
		{"status text", "NEW SENT BROKEN", "NEW SENT "},
		{"status text", "OPEN SENT", "? SENT "},
		{"status text default 'OPEN'", "SENT", "OPEN SENT FAILED"},
		{"status text", "NULL SENT", "? SENT "},
		{"status text", "NULL NEW SENT", "NEW? SENT FAILED"},
		{"status text check (status in ('NEW', 'SENT'))", "", "NEW SENT "},
		{"status text check (status in ('A', 'B'))", "", "? ? "},
		{"status text, payment_status text check (payment_status in ('A', 'B'))", "", "PENDING? PUBLISHED? FAILED"},
		{"status text, is_dead boolean", "NEW SENT", "NEW SENT "},
		{"status text, failed_at timestamptz", "NEW SENT", "NEW SENT FAILED"},
		{"sent boolean", "true", "false true "},
		{"sent boolean", "NULL true", "? true "},
	})
}

// As long as the word for failures is a guess, a time of failing keeps rows back as well.
func TestFailedIsAGuess(t *testing.T) {
	db, dialect := open(t, "sqlite")
	for rows, want := range map[string]int{"('NEW')": 1, "('NEW'), ('FAILED')": 0} {
		sign(t, db, dialect, `drop table if exists t; create table t (id integer primary key, payload text, status text, failed_at text); insert into t (status) values `+rows, "")
		r, err := Look(t.Context(), db, dialect, "t")
		if err != nil || r.Table.Status.Failed != "FAILED" || len(r.Table.Except) != want {
			t.Errorf("of rows %s: %+v, %v", rows, r.Table, err)
		}
	}
}

// A time of locking means that there is a word for it, unless rows have words and none for that.
func TestLockedIsPublishing(t *testing.T) {
	db, dialect := open(t, "sqlite")
	for _, x := range []struct{ columns, rows, want string }{
		{"locked_at text", "", "PUBLISHING locked_at"},
		{"locked_at text", "('NEW'), ('SENT')", " "},
		{"locked_at text, locked_by text", "('NEW'), ('SENT')", "PUBLISHING locked_at"},
	} {
		statements := `drop table if exists t; create table t (id integer primary key, payload text, status text, ` + x.columns + `)`
		if x.rows != "" {
			statements += `; insert into t (status) values ` + x.rows
		}
		sign(t, db, dialect, statements, "")
		r, err := Look(t.Context(), db, dialect, "t")
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Table.Status.Publishing + " " + r.Table.ClaimedAt; got != x.want || x.want == " " && (len(r.Table.Except) > 0 || !slices.Contains(r.Columns, ColumnUse{"locked_at", "asked", "where"})) {
			t.Errorf("%s, rows %s: %q and except %q, want %q", x.columns, x.rows, got, r.Table.Except, x.want)
		}
	}
}

// Of numbers other than 0 and 1 none is taken that no row has: nothing would ever be sent.
func TestNumbersOfStates(t *testing.T) {
	for _, kind := range []string{"postgres", "mysql", "mariadb", "sqlite"} {
		t.Run(kind, func(t *testing.T) {
			checkWords(t, kind, []wordsCase{
				{"status int", "", "0 1? "},
				{"status int", "1", "0 1 "},
				{"status int", "0 1 2", "0? ? "},
				{"status int", "-1 1 2", "? ? "},
				{"status int", "0 2", "0? ? "},
				{"status int", "NULL 1", "? ? "},
				{"status int default 0", "-1 1 2", "0 ? "},
				{"status int default 1", "-1 1 2", "1 ? "},
				{"status int default 1", "", "1 ? "},
			})
		})
	}
}

func checkWords(t *testing.T, kind string, cases []wordsCase) {
	t.Helper()
	db, dialect := open(t, kind)
	for _, x := range cases {
		statements := `drop table if exists t; create table t (id int primary key, payload text, ` + x.column + `)`
		column, _, _ := strings.Cut(x.column, " ")
		for i, word := range strings.Fields(x.rows) {
			if word != "NULL" {
				word = "'" + word + "'"
			}
			statements += fmt.Sprintf(`; insert into t (id, %s) values (%d, %s)`, column, i, word)
		}
		sign(t, db, dialect, statements, "")
		r, err := Look(t.Context(), db, dialect, "t")
		if err != nil {
			t.Fatal(err)
		}
		got := []string{r.Table.Status.Pending, r.Table.Status.Published, r.Table.Status.Failed}
		for i, key := range []string{"status.pending", "status.published"} {
			if r.asks(key) {
				got[i] += "?"
			}
		}
		if got := strings.Join(got, " "); got != x.want {
			t.Errorf("%s with rows %q: the values are %q, want %q", x.column, x.rows, got, x.want)
		}
	}
}
