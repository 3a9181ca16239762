package enqueue

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func onTaskTables(t *testing.T, test func(*testing.T, taskTable)) {
	t.Helper()
	for _, server := range []string{"postgres", "mysql", "mariadb", "sqlite"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			test(t, newTaskTable(t, server))
		})
	}
}

func export(key, payload string) outrider.Task {
	return outrider.Task{Type: "T", Unique: key, Payload: []byte(payload)}
}

// describeTasks returns the payload, status, worker, batch and member key of each task, and whether it is canceled or has Once.
func describeTasks(t *testing.T, db *sql.DB) string {
	t.Helper()
	rows, err := db.Query(`select payload, status, coalesce(claimed_by, ''), coalesce(batch, ''), coalesce(member_key, ''),
		case when cancel_requested_at is null then '' else 'requested' end, case when unique_kept then 'once' else '' end from outbox_tasks order by id`)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	var tasks []string
	for rows.Next() {
		var s [7]string
		if err := rows.Scan(&s[0], &s[1], &s[2], &s[3], &s[4], &s[5], &s[6]); err != nil {
			t.Fatal(err)
		}
		tasks = append(tasks, strings.Join(strings.Fields(strings.Join(s[:], " ")), " "))
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return strings.Join(tasks, "; ")
}

func TestCanceledTaskAbsorbsNoEnqueue(t *testing.T) {
	t.Parallel()
	const running = "status = 'RUNNING', claimed_by = 'w'"
	onTaskTables(t, func(t *testing.T, db taskTable) {
		db.grant(grants.Batches)
		ctx, task := t.Context(), export("k", "new")
		once, member := task, task
		once.Once, member.MemberKey = true, "n"
		cancellations := map[string]func(*sql.Tx) (bool, error){
			"nothing": func(*sql.Tx) (bool, error) { return true, nil },
			"task":    func(tx *sql.Tx) (bool, error) { return db.StopTaskByKey(ctx, tx, "T", "k") },
			"batch":   func(tx *sql.Tx) (bool, error) { return db.CancelBatch(ctx, tx, "first") },
			"parent":  func(tx *sql.Tx) (bool, error) { return db.CancelBatch(ctx, tx, "parent") },
		}
		calls := map[string]func(*sql.Tx) (int, error){
			"add":       func(tx *sql.Tx) (int, error) { return db.AddTasks(ctx, tx, task) },
			"add once":  func(tx *sql.Tx) (int, error) { return db.AddTasks(ctx, tx, once) },
			"add twice": func(tx *sql.Tx) (int, error) { return db.AddTasks(ctx, tx, task, export("k", "later")) },
			"new batch": func(tx *sql.Tx) (int, error) { return db.AddBatch(ctx, tx, outrider.Batch{Name: "second"}, task) },
			"add to":    func(tx *sql.Tx) (int, error) { return db.AddToBatch(ctx, tx, "other", member) },
			"replace": func(tx *sql.Tx) (int, error) {
				stored, err := db.ReplaceTask(ctx, tx, task)
				return map[bool]int{true: 1}[stored], err
			},
		}
		for _, c := range []struct {
			state, canceled, call, want string
			err                         error
		}{
			{state: running + ", batch = null, member_key = null", canceled: "task", call: "add", want: "new RUNNING w++"},
			{state: running + ", batch = null, member_key = null", canceled: "task", call: "add to", want: "new RUNNING w++ other n"},
			{state: running, canceled: "task", call: "add once", want: "new RUNNING w++ first m once"},
			{state: running, canceled: "task", call: "add to", want: "old RUNNING w first m requested", err: outrider.ErrUniqueTaken},
			{state: running + ", unique_kept = true", canceled: "task", call: "add", want: "old RUNNING w first m requested once"},
			{state: running, canceled: "nothing", call: "add", want: "old RUNNING w first m"},
			{state: running, canceled: "batch", call: "add", want: "new RUNNING w++"},
			{state: running, canceled: "batch", call: "replace", want: "new RUNNING w++"},
			{canceled: "batch", call: "add", want: "new PENDING"},
			{canceled: "batch", call: "add twice", want: "new PENDING"},
			{canceled: "batch", call: "replace", want: "new PENDING"},
			{canceled: "batch", call: "new batch", want: "new PENDING second"},
			{canceled: "batch", call: "add to", want: "new PENDING other n"},
			{canceled: "parent", call: "add", want: "new PENDING"},
			{canceled: "nothing", call: "add", want: "old PENDING first m"},
			{canceled: "nothing", call: "replace", want: "new PENDING first m"},
		} {
			mustExec(t, db.admin, "delete from outbox_tasks")
			mustExec(t, db.admin, "delete from outbox_task_batches")
			mustExec(t, db.admin, "insert into outbox_task_batches (name, parent) values ('parent', null), ('first', 'parent'), ('other', null)")
			mustExec(t, db.admin, "insert into outbox_tasks (task_type, unique_key, payload, batch, member_key) values ('T', 'k', 'old', 'first', 'm')")
			if c.state != "" {
				mustExec(t, db.admin, "update outbox_tasks set "+c.state)
			}
			tx := beginAt(t, db.app, sql.LevelDefault)
			if found, err := cancellations[c.canceled](tx); !found || err != nil {
				t.Fatal(c, found, err)
			}
			added, err := calls[c.call](tx)
			if !errors.Is(err, c.err) || (added == 1) != strings.HasPrefix(c.want, "new") {
				t.Errorf("%+v: added %d, %v", c, added, err)
			}
			if err := tx.Commit(); err != nil {
				t.Fatal(c, err)
			}
			if got := describeTasks(t, db.admin); got != c.want {
				t.Errorf("%+v: got %q", c, got)
			}
		}
	})
}

func TestManyTasksReplaceOnlyTheCanceledOnes(t *testing.T) {
	t.Parallel()
	onTaskTables(t, func(t *testing.T, db taskTable) {
		db.grant(grants.Batches)
		ctx, tx := t.Context(), beginAt(t, db.app, sql.LevelDefault)
		var all, members, others []outrider.Task
		for i := range 600 {
			task := outrider.Task{Type: []string{"A", "B"}[i/550], Unique: fmt.Sprint(i)}
			all = append(all, task)
			switch i % 50 {
			case 0:
				members = append(members, task)
			case 1: // a new task
			default:
				others = append(others, task)
			}
		}
		_, batchErr := db.AddBatch(ctx, tx, outrider.Batch{Name: "b"}, members...)
		_, addErr := db.AddTasks(ctx, tx, others...)
		_, cancelErr := db.CancelBatch(ctx, tx, "b")
		added, err := db.AddTasks(ctx, tx, all...)
		if err = errors.Join(batchErr, addErr, cancelErr, err, tx.Commit()); added != 24 || err != nil {
			t.Fatal(added, err)
		}
		var n int
		if err := db.admin.QueryRow("select count(*) from outbox_tasks where batch is null").Scan(&n); n != 600 || err != nil {
			t.Errorf("%d tasks will run, error %v", n, err)
		}
	})
}

// The role of release 0.10.0 cannot read cancel_requested_at.
func TestDuplicateNeedsNoFurtherPrivilege(t *testing.T) {
	t.Parallel()
	onTaskTables(t, func(t *testing.T, db taskTable) {
		addDuplicate := func(want int) {
			t.Helper()
			tx := beginAt(t, db.app, sql.LevelDefault)
			added, err := db.AddTasks(t.Context(), tx, export("k", "new"))
			_, laterErr := db.AddTasks(t.Context(), tx, outrider.Task{Type: "Later", Payload: []byte("later")})
			if err = errors.Join(err, laterErr, tx.Commit()); added != want || err != nil {
				t.Fatalf("added %d, error %v", added, err)
			}
		}
		mustExec(t, db.admin, "insert into outbox_tasks (task_type, unique_key, status, claimed_by) values ('T', 'k', 'RUNNING', 'w')")
		if db.Dialect() == outrider.Postgres {
			addDuplicate(0) // with only INSERT
		}
		if columns := map[outrider.Dialect]string{outrider.Postgres: "unique_key", outrider.MySQL: "id, unique_now, asked"}[db.Dialect()]; columns != "" {
			mustExec(t, db.admin, "grant insert, update, select (task_type, unique_kept, status, claimed_by, "+columns+") on outbox_tasks to "+db.user)
		}
		addDuplicate(0)
		if found, err := db.StopTaskByKey(t.Context(), outrider.WithoutTransaction(db.app), "T", "k"); !found || err != nil {
			t.Fatal(found, err)
		}
		if db.app != db.admin {
			addDuplicate(0)
		}
		db.grant()
		addDuplicate(1)
		addDuplicate(0)
	})
}

func TestPostgresAddsATaskWhoseKeyIsFreedAfterTheInsert(t *testing.T) {
	t.Parallel()
	db := newTaskTable(t, "postgres")
	mustExec(t, db.admin, "insert into outbox_tasks (task_type, unique_key, payload, status, cancel_requested_at) values ('T', 'k', 'old', 'RUNNING', now())")
	statements := 0
	tx := interleaved{beginAt(t, db.admin, sql.LevelReadCommitted), func() {
		if statements++; statements == 2 {
			mustExec(t, db.admin, "update outbox_tasks set status = 'DISCARDED'")
		}
	}}
	added, err := db.AddTasks(t.Context(), tx, export("k", "new"))
	if err = errors.Join(err, tx.Commit()); added != 1 || err != nil {
		t.Fatal(added, err)
	}
	if got := describeTasks(t, db.admin); got != "old DISCARDED requested; new PENDING" {
		t.Errorf("got %q", got)
	}
}

// newMariaDB activates the comments that are meant for MariaDB 11.6.2 and later.
type newMariaDB struct{ *sql.Tx }

func (m newMariaDB) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return m.Tx.QueryContext(ctx, strings.ReplaceAll(query, "/*M!110602", "/*M!100000"), args...)
}

func TestMySQLRestartBlocksNoOtherTask(t *testing.T) {
	t.Parallel()
	onMySQL(t, func(t *testing.T, db *sql.DB) {
		createTasks(t, db, outrider.MySQL)
		o, ctx, pool := mustNew(t, my), t.Context(), outrider.WithoutTransaction(db)
		_, firstErr := o.AddBatch(ctx, pool, outrider.Batch{Name: "canceled"}, export("c", "old"))
		_, secondErr := o.AddBatch(ctx, pool, outrider.Batch{Name: "open"}, export("m", "old"))
		_, cancelErr := o.CancelBatch(ctx, pool, "canceled")
		added, err := o.AddTasks(ctx, beginAt(t, db, sql.LevelRepeatableRead), export("c", "new"), export("m", "new"))
		_, memberErr := o.AddToBatch(ctx, pool, "open", outrider.Task{Type: "T", MemberKey: "1"})
		if err = errors.Join(firstErr, secondErr, cancelErr, err, memberErr); added != 1 || err != nil {
			t.Fatal(added, err)
		}
		addKeys(t, beginAt(t, db, sql.LevelRepeatableRead), 4, "", "d", "l", "z")
	}, shortWait)
}

func TestDuplicateStartsNoSnapshotOnNewMariaDB(t *testing.T) {
	t.Parallel()
	db := openMySQL(t, testdb.MariaDB(t), shortWait+"&innodb_snapshot_isolation=ON")
	createTasks(t, db, outrider.MySQL)
	addKeys(t, db, 2, "a", "b")
	tx := newMariaDB{beginAt(t, db, sql.LevelRepeatableRead)}
	addKeys(t, tx, 0, "a")
	mustExec(t, db, "update outbox_tasks set status = 'RUNNING', cancel_requested_at = 1 where task_type = 'T' and unique_now = 'b.'")
	addKeys(t, tx, 1, "b")
}
