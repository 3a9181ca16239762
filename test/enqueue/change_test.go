package enqueue

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// taskTable is a database with the task tables.
type taskTable struct {
	*outrider.Outbox
	admin, app *sql.DB // app has no privileges until grant is called; on SQLite, it is admin
	dsn        string  // of admin, for the command
	user       string  // of app
	grant      func(...grants.Feature)
}

func newTaskTable(t *testing.T, server string) taskTable {
	t.Helper()
	d, dsn, connect := outrider.MySQL, "", func(dsn string) *sql.DB { return openMySQL(t, dsn, shortWait) }
	switch server {
	case "sqlite":
		d, connect = outrider.SQLite, func(string) *sql.DB { return openSQLite(t) }
	case "postgres":
		d, dsn, connect = outrider.Postgres, testdb.Postgres(t), func(dsn string) *sql.DB { return open(t, dsn, pgx.QueryExecModeCacheStatement) }
	case "mysql":
		dsn = testdb.MySQL(t)
	default:
		dsn = testdb.MariaDB(t)
	}
	admin := connect(dsn)
	createTasks(t, admin, d)
	db := taskTable{Outbox: mustNew(t, outrider.Config{Dialect: d}), admin: admin, app: admin, dsn: dsn, grant: func(...grants.Feature) {}}
	if d == outrider.SQLite {
		if err := admin.QueryRow("select 'sqlite:' || file from pragma_database_list").Scan(&db.dsn); err != nil {
			t.Fatal(err)
		}
		return db
	}
	address, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	user := fmt.Sprint("app_", rand.Uint64())
	address.User, db.user = url.User(user), user
	mustExec(t, admin, "create user "+user)
	t.Cleanup(func() {
		if d == outrider.Postgres {
			mustExec(t, admin, "drop owned by "+user)
		}
		mustExec(t, admin, "drop user "+user)
	})
	mustExec(t, admin, "grant insert on outbox_tasks to "+user)
	deployment := grants.Deployment{Dialect: d, Database: address.Path[1:], Schema: "public",
		Features: map[grants.Feature]bool{grants.Tasks: true}, Users: map[grants.Role]string{grants.App: user}}
	db.app, db.grant = connect(address.String()), func(features ...grants.Feature) {
		for _, feature := range features {
			deployment.Features[feature] = true
		}
		for _, statement := range deployment.Statements(grants.App) {
			mustExec(t, admin, statement)
		}
	}
	return db
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestOlderTableNamesTheUpgrade(t *testing.T) {
	t.Parallel()
	onTaskTables(t, func(t *testing.T, db taskTable) {
		ctx, tx := t.Context(), outrider.WithoutTransaction(db.admin)
		if _, err := db.AddTasks(ctx, tx, outrider.Task{Type: "T", Unique: "k"}); err != nil {
			t.Fatal(err)
		}
		if _, err := migrate.Down(ctx, db.admin, migrate.Options{Dialect: db.Dialect(), Set: migrate.Tasks, To: 1, Force: true}); err != nil {
			t.Fatal(err)
		}
		const fix = "outrider migrate up --set tasks"
		_, err := db.AddTasks(ctx, tx, outrider.Task{Type: "T", Group: "g"})
		wantError(t, err, fix)
		_, err = db.CancelTask(ctx, tx, "T", "k")
		wantError(t, err, fix)
		_, _, err = db.FindTaskByKey(ctx, db.admin, "T", "k")
		wantError(t, err, fix)
	})
}

func TestChangesWithThePrintedGrants(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"postgres", "mysql", "mariadb", "sqlite"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			db, ctx := newTaskTable(t, server), t.Context()
			if db.app != db.admin {
				_, err := db.MoveTask(ctx, outrider.WithoutTransaction(db.app), "T", "k", outrider.Due{})
				wantError(t, err, "outrider migrate grants")
				mustExec(t, db.admin, "grant update, select on outbox_tasks to "+db.user)
			}
			if n, err := db.AddTasks(ctx, outrider.WithoutTransaction(db.app), outrider.Task{Type: "T", Unique: "k"}); n != 1 || err != nil {
				t.Fatal(n, err)
			}
			if db.app != db.admin {
				mustExec(t, db.admin, "revoke update, select on outbox_tasks from "+db.user)
				db.grant()
				_, err := db.app.Exec("select payload from outbox_tasks")
				wantError(t, err, "denied")
			}
			testReplacedColumns(t, db)
			testTransitions(t, db, map[string]func() (bool, error){
				"cancel": func() (bool, error) { return db.CancelTask(ctx, outrider.WithoutTransaction(db.app), "T", "k") },
				"stop":   func() (bool, error) { return db.StopTaskByKey(ctx, outrider.WithoutTransaction(db.app), "T", "k") },
				"move": func() (bool, error) {
					return db.MoveTask(ctx, outrider.WithoutTransaction(db.app), "T", "k", outrider.Due{})
				},
				"replace": func() (bool, error) {
					return db.ReplaceTask(ctx, outrider.WithoutTransaction(db.app), outrider.Task{Type: "T", Unique: "k"})
				},
			})
			if server != "sqlite" {
				testTransitions(t, db, documentedChanges(t, db))
				_, err := db.StopTask(ctx, outrider.WithoutTransaction(db.app), changedID)
				wantError(t, err, "outrider migrate grants --with task-lookup")
				db.grant(grants.TaskLookup)
			}
			testTransitions(t, db, map[string]func() (bool, error){
				"stop": func() (bool, error) { return db.StopTask(ctx, outrider.WithoutTransaction(db.app), changedID) },
			})
		})
	}
}

func testReplacedColumns(t *testing.T, db taskTable) {
	t.Helper()
	past := map[outrider.Dialect]string{outrider.Postgres: "'2001-01-01'", outrider.MySQL: "'2001-01-01'", outrider.SQLite: "1"}[db.Dialect()]
	mustExec(t, db.admin, "update outbox_tasks set error = 'e', errors = 'e', cancel_requested_at = available_at, created_at = "+past)
	for _, key := range []string{"k", "absent"} {
		task := outrider.Task{Type: "T", Unique: key, Payload: []byte("hi"), ContentType: "text/plain", Headers: map[string]string{"a": "b"},
			Delay: time.Hour, Group: "계정", Priority: -32768}
		if stored, err := db.ReplaceTask(t.Context(), outrider.WithoutTransaction(db.app), task); !stored || err != nil {
			t.Fatal(key, stored, err)
		}
		for range 2 { // the second call changes no time
			if moved, err := db.MoveTask(t.Context(), outrider.WithoutTransaction(db.app), "T", key, outrider.Due{AvailableAt: time.Unix(2e9, 0)}); !moved || err != nil {
				t.Fatal(key, moved, err)
			}
		}
		var got [5]string
		err := db.admin.QueryRow("select payload, content_type, headers, group_key, priority from outbox_tasks where unique_key = '"+key+
			"' and available_at is not null and error is null and errors is null and created_at > "+past).Scan(&got[0], &got[1], &got[2], &got[3], &got[4])
		if err != nil || got != [5]string{"hi", "text/plain", `{"a":"b"}`, "계정", "-32768"} {
			t.Errorf("%s: got %q, %v", key, got, err)
		}
	}
}

const changedID = "0190f3a2-7c00-7000-8000-00000000000a"

// testTransitions applies each call to a task with Once in each state. An empty result means that the call returns false.
func testTransitions(t *testing.T, db taskTable, calls map[string]func() (bool, error)) {
	t.Helper()
	const describe = `select status, coalesce(claimed_by, '-'), case when attempts = 0 then 'new' else '' end,
		case when available_at is null then 'now' else '' end, case when done_at is null then '' else 'done' end,
		case when unique_kept then '' else 'free' end, case when cancel_requested_at is null then '' else 'requested' end from outbox_tasks`
	for _, c := range []struct{ status, worker, cancel, stop, move, replace string }{
		{"PENDING", "-", "DISCARDED - done free", "DISCARDED - done free", "PENDING - now", "PENDING - new now"},
		{"FAILED", "w", "DISCARDED w done free", "DISCARDED w done free", "", "PENDING w+ new now"},
		{"RUNNING", "w", "", "RUNNING w requested", "", "RUNNING w+ new now"},
		{"RUNNING", "w+", "RUNNING w+ requested", "RUNNING w+ requested", "RUNNING w+ now", "RUNNING w+ new now"},
		{"DONE", "w+", "", "", "", ""},
	} {
		for call := range calls {
			want := map[string]string{"cancel": c.cancel, "stop": c.stop, "move": c.move, "replace": c.replace}[call]
			mustExec(t, db.admin, "delete from outbox_tasks")
			if _, err := db.AddTasks(t.Context(), outrider.WithoutTransaction(db.app), outrider.Task{ID: changedID, Type: "T", Unique: "k", Once: true, Delay: time.Hour}); err != nil {
				t.Fatal(err)
			}
			mustExec(t, db.admin, fmt.Sprintf("update outbox_tasks set attempts = 1, status = '%s', claimed_by = nullif('%s', '-')", c.status, c.worker))
			if changed, err := calls[call](); err != nil || changed != (want != "") {
				t.Errorf("%s of %s %s: got %t, %v", call, c.status, c.worker, changed, err)
			}
			if want == "" {
				want = c.status + " " + c.worker
			}
			var s [7]string
			err := db.admin.QueryRow(describe).Scan(&s[0], &s[1], &s[2], &s[3], &s[4], &s[5], &s[6])
			if got := strings.Join(strings.Fields(strings.Join(s[:], " ")), " "); err != nil || got != want {
				t.Errorf("%s of %s %s: got %q, %v; want %q", call, c.status, c.worker, got, err, want)
			}
		}
	}
}

func documentedChanges(t *testing.T, db taskTable) map[string]func() (bool, error) {
	t.Helper()
	block := func(id string) []string { return doctest.Statements(doctest.SQL(t, "docs/reference/clients.md", id)) }
	run := func(query string, args ...any) (bool, error) {
		if db.Dialect() == outrider.MySQL {
			var id int64
			lookup := doctest.Statements(doctest.SQL(t, "docs/guides/plain-sql.md", "unique-task"))[0]
			if err := db.app.QueryRow(lookup, "T", "k").Scan(&id); err != nil {
				return false, err
			}
			args = append(args, id)
		}
		result, err := db.app.Exec(query, args...)
		if err != nil {
			return false, err
		}
		n, err := result.RowsAffected()
		return n > 0, err
	}
	if db.Dialect() == outrider.MySQL {
		statements := block("steer-task-mysql")
		return map[string]func() (bool, error){
			"cancel":  func() (bool, error) { return run(statements[0]) },
			"move":    func() (bool, error) { return run(statements[1], nil) },
			"replace": func() (bool, error) { return run(statements[2], make([]byte, 16), "{}") },
		}
	}
	mustExec(t, db.app, block("task-group")[0], "T", "account", 1)
	return map[string]func() (bool, error){
		"cancel": func() (bool, error) { return run(block("cancel-task")[0], "T", "k") },
		"move":   func() (bool, error) { return run(block("move-task")[0], "T", "k", nil) },
		"replace": func() (bool, error) {
			if changed, err := run(block("replace-task")[0], "T", "k", "{}"); changed || err != nil {
				return changed, err
			}
			return run(block("replace-task")[1], "T", "k", "{}")
		},
	}
}

func TestMySQLChangesLockOnlyTheirKey(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		addKeys(t, db, 3, "c", "m", "r")
		o, tx := mustNew(t, my), beginAt(t, db, sql.LevelRepeatableRead)
		for suffix, exists := range map[string]bool{"": true, "5": false} {
			canceled, err1 := o.CancelTask(t.Context(), tx, "T", "c"+suffix)
			moved, err2 := o.MoveTask(t.Context(), tx, "T", "m"+suffix, outrider.Due{Delay: time.Hour})
			stored, err3 := o.ReplaceTask(t.Context(), tx, outrider.Task{Type: "T", Unique: "r" + suffix})
			if canceled != exists || moved != exists || !stored {
				t.Fatal(exists, canceled, err1, moved, err2, stored, err3)
			}
		}
		addKeys(t, beginAt(t, db, sql.LevelRepeatableRead), 10, "", "a", "c4", "c5", "m4", "m5", "q", "r4", "r6", "z")
	}, shortWait)
}

func TestMySQLReplacesTasksAfterItsSnapshot(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		addKeys(t, db, 1, "succeeded")
		tx := beginAt(t, db, sql.LevelRepeatableRead)
		addKeys(t, tx, 1, "snapshot")
		mustExec(t, db, "update outbox_tasks set status = 'DONE' where task_type = 'T' and unique_now = 'succeeded.'")
		addKeys(t, db, 2, "newer", "succeeded")
		for _, key := range []string{"newer", "succeeded"} {
			if stored, err := mustNew(t, my).ReplaceTask(t.Context(), tx, outrider.Task{Type: "T", Unique: key, Priority: 7}); !stored || err != nil {
				t.Fatal(key, stored, err)
			}
		}
		var n int
		if err := tx.QueryRow("select count(*) from outbox_tasks where priority = 7 and status = 'PENDING'").Scan(&n); err != nil || n != 2 {
			t.Errorf("%d tasks were replaced, error %v", n, err)
		}
	}, inText)
}

// interleaved calls a function before each statement.
type interleaved struct {
	*sql.Tx
	before func()
}

func (i interleaved) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	i.before()
	return i.Tx.ExecContext(ctx, query, args...)
}

func TestPostgresReplaceLocksAConcurrentDuplicate(t *testing.T) {
	t.Parallel()
	db := open(t, testdb.Postgres(t), pgx.QueryExecModeSimpleProtocol)
	createTasks(t, db, outrider.Postgres)
	statements := 0
	tx := interleaved{beginAt(t, db, sql.LevelReadCommitted), func() {
		switch statements++; statements {
		case 2:
			mustExec(t, db, "insert into outbox_tasks (task_type, unique_key) values ('T', 'k')")
		case 3:
			_, err := db.Exec("select from outbox_tasks for update nowait")
			wantError(t, err, "55P03")
		}
	}}
	stored, err := mustNew(t, outrider.Config{Dialect: outrider.Postgres}).ReplaceTask(t.Context(), tx, outrider.Task{Type: "T", Unique: "k"})
	if !stored || err != nil || statements != 3 {
		t.Errorf("got %t, %v after %d statements", stored, err, statements)
	}
}
