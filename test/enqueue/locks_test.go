package enqueue

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// shortWait turns a wait for an open transaction into an error.
const shortWait = "innodb_lock_wait_timeout=1"

func createTasks(t *testing.T, db *sql.DB, d outrider.Dialect) {
	t.Helper()
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: d, Set: migrate.Tasks}); err != nil {
		t.Fatal(err)
	}
}

func beginAt(t *testing.T, db *sql.DB, level sql.IsolationLevel) *sql.Tx {
	t.Helper()
	tx, err := db.BeginTx(t.Context(), &sql.TxOptions{Isolation: level})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tx.Rollback() })
	return tx
}

func addKeys(t *testing.T, tx outrider.Execer, want int, keys ...string) {
	t.Helper()
	var tasks []outrider.Task
	for _, key := range keys {
		tasks = append(tasks, outrider.Task{Type: "T", Unique: key})
	}
	if added, err := mustNew(t, my).AddTasks(t.Context(), outrider.WithoutTransaction(tx), tasks...); err != nil || added != want {
		t.Fatalf("keys %q: added %d, want %d; error %v", keys, added, want, err)
	}
}

func TestMySQLDuplicateLocksOnlyItsKey(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		addKeys(t, db, 1, "düp")
		tx := beginAt(t, db, sql.LevelRepeatableRead)
		addKeys(t, tx, 4, "twice", "düp", "", "b", "twice", "düp ")
		addKeys(t, beginAt(t, db, sql.LevelRepeatableRead), 5, "", "a", "c", "e", "z")
		var asked int
		if err := tx.QueryRow("select sum(asked) from outbox_tasks").Scan(&asked); err != nil || asked != 2 {
			t.Errorf("%d duplicates were counted, error %v", asked, err)
		}
		addKeys(t, struct{ outrider.Execer }{tx}, 0, "düp")
	}, shortWait)
}

func TestMySQLDuplicatesDoNotDependOnTheSnapshot(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		addKeys(t, db, 2, "done", "deleted")
		tx := beginAt(t, db, sql.LevelRepeatableRead)
		addKeys(t, tx, 1, "snapshot")
		mustExec(t, db, "update outbox_tasks set status = 'DONE' where task_type = 'T' and unique_now = 'done.'")
		mustExec(t, db, "delete from outbox_tasks where task_type = 'T' and unique_now = 'deleted.'")
		addKeys(t, db, 1, "newer")
		addKeys(t, tx, 2, "done", "deleted")
		addKeys(t, tx, 0, "done", "deleted", "newer")
	}, prepared)
}

func TestMySQLDuplicatesWithMinimalGrants(t *testing.T) {
	t.Parallel()
	for server, dsn := range map[string]string{"mysql": testdb.MySQL(t), "mariadb": testdb.MariaDB(t)} {
		admin := openMySQL(t, dsn, shortWait)
		createTasks(t, admin, outrider.MySQL)
		address, err := url.Parse(dsn)
		if err != nil {
			t.Fatal(err)
		}
		user := fmt.Sprint("app_", rand.Uint64())
		address.User = url.User(user)
		mustExec(t, admin, "create user "+user)
		t.Cleanup(func() { mustExec(t, admin, "drop user "+user) })

		addKeys(t, admin, 1, "k")
		app := openMySQL(t, address.String(), shortWait)
		if server == "mysql" { // the grants of earlier releases, which MariaDB does not accept for unique tasks
			mustExec(t, admin, "grant insert, select (asked), update (asked) on outbox_tasks to "+user)
			tx := beginAt(t, app, sql.LevelRepeatableRead)
			addKeys(t, tx, 1, "k", "new")
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
		}

		deployment := grants.Deployment{Dialect: outrider.MySQL, Database: address.Path[1:],
			Features: map[grants.Feature]bool{grants.Tasks: true}, Users: map[grants.Role]string{grants.App: user}}
		for _, statement := range deployment.Statements(grants.App) {
			mustExec(t, admin, statement)
		}
		addKeys(t, beginAt(t, app, sql.LevelRepeatableRead), 0, "k")
		addKeys(t, app, 2, "", "other")
	}
}

func TestMySQLDocumentedDuplicateCheck(t *testing.T) {
	t.Parallel()
	statements := doctest.Statements(doctest.SQL(t, "docs/guides/plain-sql.md", "unique-task"))
	printed, err := migrate.SQL(migrate.Options{Dialect: outrider.MySQL, Set: migrate.Tasks})
	for _, statement := range statements {
		if !strings.Contains(strings.ReplaceAll(printed, "--   ", ""), strings.TrimSpace(statement)) {
			t.Errorf("migrate sql does not print %q; error %v", statement, err)
		}
	}
	find, count, insert := statements[0], statements[1], statements[2]
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		mustExec(t, db, insert, "T", "{}", "k")
		tx := beginAt(t, db, sql.LevelRepeatableRead)
		var id int64
		if err := tx.QueryRow(find, "T", "k").Scan(&id); err != nil {
			t.Fatal(err)
		}
		if _, err := tx.Exec(count, id); err != nil {
			t.Fatal(err)
		}
		mustExec(t, db, insert, "Other", "{}", nil)
	}, shortWait)
}

func TestConcurrentBatchesDoNotDeadlock(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) { testConcurrentBatches(t, db, outrider.MySQL) }, inText)
	t.Run("postgres", func(t *testing.T) {
		db, err := sql.Open("pgx", testdb.Postgres(t))
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		testConcurrentBatches(t, db, outrider.Postgres)
	})
}

// testConcurrentBatches adds the same keys in different orders. Half of a round's keys already exist.
func testConcurrentBatches(t *testing.T, db *sql.DB, d outrider.Dialect) {
	t.Helper()
	const rounds, writers, keys = 3, 4, 120
	createTasks(t, db, d)
	o := mustNew(t, outrider.Config{Dialect: d})
	for round := range rounds {
		var wg sync.WaitGroup
		added, errs, start := make([]int, writers), make([]error, writers), make(chan struct{})
		for w := range writers {
			var tasks []outrider.Task
			for _, k := range rand.Perm(keys) {
				tasks = append(tasks, outrider.Task{Type: "T", Unique: fmt.Sprint(round*keys/2 + k)})
			}
			tx := beginAt(t, db, sql.LevelDefault)
			wg.Go(func() {
				<-start
				added[w], errs[w] = o.AddTasks(t.Context(), tx, tasks...)
				errs[w] = errors.Join(errs[w], tx.Commit())
			})
		}
		close(start)
		wg.Wait()
		slices.Sort(added)
		if err := errors.Join(errs...); err != nil || round > 0 && !slices.Equal(added, []int{0, 0, 0, keys / 2}) {
			t.Fatalf("round %d: added %v, error %v", round, added, err)
		}
	}
}

func TestMySQLSavepointRollbackUnderReadCommitted(t *testing.T) {
	t.Parallel()
	const insert = "insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('a', '1', 'T')"
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		tx := beginAt(t, db, sql.LevelReadCommitted)
		for _, statement := range []string{insert, "savepoint s", insert, "rollback to savepoint s"} {
			if _, err := tx.Exec(statement); err != nil {
				t.Fatal(err)
			}
		}
		mustExec(t, db, insert)
	}, shortWait)
}
