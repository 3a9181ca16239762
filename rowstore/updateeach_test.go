package rowstore_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	rowmapping "github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

func TestUpdateEach(t *testing.T) {
	t.Parallel()
	const rows, rejectedRow = 600, 7
	ddl := map[outrider.Dialect]string{
		outrider.Postgres: `create type color as enum ('red', 'blue'); create domain label as varchar(9) not null default '';
			create table typed (id uuid primary key, n int, tries smallint check (tries <> 7), why varchar(20), due timestamp, doc jsonb, raw json, color color, label label)`,
		outrider.MySQL: `create table typed (id char(36) character set ascii primary key, n int, tries smallint check (tries <> 7),
			why varchar(20) character set latin1, due datetime(6), doc json, raw blob, color enum('red', 'blue'), label char(9))`,
		outrider.SQLite: `create table typed (id text primary key, n int, tries int check (tries <> 7), why text, due text, doc text, raw blob, color text, label text)`,
	}
	all := []string{"Postgres", "MySQL", "SQLite", "MariaDB"}
	onKinds(t, all, func(t *testing.T, db *database) {
		db.exec(t, ddl[db.dialect])
		values := make([]string, rows)
		for i := range values {
			values[i] = fmt.Sprintf(`('%s', %d)`, outrider.NewID(), i)
		}
		db.exec(t, `insert into typed (id, n) values `+strings.Join(values, `, `))
		conn := sqldb.New(db.DB, db.dialect, sqldb.Options{Prefix: rowmapping.AdoptedPrefix, Errors: checkViolations{}})
		m, err := rowmapping.Compile(t.Context(), conn, rowmapping.Spec{Name: "typed", Order: []string{"n"}, NoPayload: true,
			Attempts: "tries", Error: "why", NextAttempt: "due", Delivered: rowmapping.ByDelete})
		if err != nil {
			t.Fatal(err)
		}
		o := state.NewOutbox(m, conn, conn, nil, slog.Default())
		keys, err := m.Keys.Select(conn.With(t.Context()), `typed order by `+m.Keys.OrderBy())
		if err != nil {
			t.Fatal(err)
		}
		colors := []string{"red", "blue"}
		changes := make([]state.RowChange, rows)
		for i, key := range keys {
			c := o.Rows.Change().Failure(&store.Outcome{State: store.Waiting, Attempts: i, Class: "é", Message: fmt.Sprint(i), Due: time.Duration(i) * time.Hour})
			if i%100 != 99 {
				c.Set("doc", `?`, fmt.Sprint([]int{i})).Set("raw", `?`, fmt.Sprint(i)).Set("color", `?`, colors[i%2]).Set("label", `?`, fmt.Sprint("'?", i))
			}
			changes[i] = state.RowChange{Key: key, Change: c}
		}
		rejected, err := o.DB.WriteRows(t.Context(), func(tx *state.Tx) error { return o.Rows.UpdateEach(tx, changes, `n <> ?`, 3) })
		if err != nil || !slices.Equal(rejected.Keys(), []rowmapping.SortKey{keys[rejectedRow]}) {
			t.Fatalf("rejected %v: %v", m.Keys.RowIDs(rejected.Keys()), err)
		}
		for query, want := range map[string]int{
			`select count(*) from typed where tries = n and why like 'é: %' and substr(why, 4) = concat(n)`:         rows - 2,
			`select count(*) from typed where concat(doc, raw, label) = concat('[', n, ']', n, '''?', n)`:           rows - 8,
			`select count(*) from typed where (color = 'red') = (n % 2 = 0)`:                                        rows - 8,
			`select count(*) from typed a join typed b on b.n = a.n + 1 where b.due > a.due or a.n in (2, 3, 6, 7)`: rows - 1,
		} {
			if got := db.text(t, query); got != fmt.Sprint(want) {
				t.Errorf("%s: got %s, want %d", query, got, want)
			}
		}
	}, all[:3]...)
}

// checkViolations treats the violation of a check constraint as a rejected row.
type checkViolations struct{}

func (checkViolations) Answered(error) bool     { return true }
func (checkViolations) InTheWay(error) bool     { return false }
func (checkViolations) Explain(err error) error { return err }

func (checkViolations) RowRejected(err error) bool {
	return strings.Contains(strings.ToLower(err.Error()), "constraint")
}
