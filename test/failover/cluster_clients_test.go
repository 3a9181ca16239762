//go:build linux

package failover

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
)

func isConflict(err error) bool {
	var e *mysql.MySQLError
	return errors.As(err, &e) && e.Number == 1213
}

func transact(db *sql.DB, f func(*sql.Tx) error) error {
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// Each node handles each message at the same time. The effects have no key on which they could conflict.
func (g *galera) testInbox() {
	t := g.t
	const messages = 100
	ctx, nodes := t.Context(), g.database("consumer")
	clusterProcess{"consumer", nodes[0].address, "http://127.0.0.1"}.cli(t).run("migrate", "up", "--set", "inbox")
	nodes[0].admin.Run("create table effects (id int auto_increment primary key, message int not null)")
	nodes[1].admin.Await("select count(*) = 0 from effects")
	nodes[2].admin.Await("select count(*) = 0 from effects")
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.MySQL})
	check(t, err)
	handle := func(node *server, message int) (repeated bool, _ error) {
		err := transact(node.app, func(tx *sql.Tx) (err error) {
			repeated, err = in.Once(ctx, tx, "billing", fmt.Sprint(message), func() error {
				_, err := tx.Exec("insert into effects (message) values (?)", message)
				return err
			})
			return err
		})
		return repeated, err
	}

	var conflicts atomic.Int64
	for message := range messages {
		var consumers sync.WaitGroup
		var successes atomic.Int64
		for _, node := range nodes {
			consumers.Go(func() {
				repeated, err := handle(node, message)
				for ; isConflict(err); repeated, err = handle(node, message) {
					conflicts.Add(1)
				}
				if err != nil {
					t.Error(err)
				} else if !repeated {
					successes.Add(1)
				}
			})
		}
		if consumers.Wait(); successes.Load() != 1 {
			t.Errorf("%d consumers have handled message %d", successes.Load(), message)
		}
	}
	if t.Logf("%d conflicts", conflicts.Load()); conflicts.Load() == 0 {
		t.Error("the consumers did not compete")
	}
	for _, node := range nodes {
		if got := node.admin.Text("select concat(count(*), ' ', count(distinct message)) from effects"); got != fmt.Sprint(messages, messages) {
			t.Errorf("effects and their messages: %s, want %d of each", got, messages)
		}
	}

	nodes[0].admin.Run("update inbox_events set handled_at = now() - interval 2 hour where event_id <> '0'")
	var cleaners sync.WaitGroup
	var deleted atomic.Int64
	for _, node := range nodes {
		cleaners.Go(func() {
			n, err := in.Clean(ctx, node.admin.DB, time.Hour)
			if deleted.Add(int64(n)); err != nil && !errors.Is(err, inbox.ErrRetry) {
				t.Error(err)
			}
		})
	}
	cleaners.Wait()
	if kept := nodes[1].admin.Text("select group_concat(event_id) from inbox_events"); kept != "0" || deleted.Load() != messages-1 {
		t.Errorf("Clean has deleted %d records, and kept %s", deleted.Load(), kept)
	}
}

// An application's calls return a conflict, and do not repeat their statements outside the aborted transaction.
func (g *galera) testConflicts() {
	t := g.t
	ctx, nodes := t.Context(), g.database("conflicts")
	clusterProcess{"conflicts", nodes[0].address, "http://127.0.0.1"}.cli(t).run("migrate", "up", "--set", "stream,tasks,inbox")
	nodes[0].admin.Run("create table aggregates (id int primary key, version int not null) select 1 id, 0 version")
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.MySQL})
	check(t, err)
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.MySQL})
	check(t, err)
	// win commits on node 1, and waits for node 0 to apply that, which aborts its transactions with the same rows.
	win := func(statement string) {
		nodes[1].admin.Run(statement)
		nodes[0].admin.Text("select count(*) from aggregates")
	}
	const update = "update aggregates set version = version + 1"
	second := func(_ any, err error) error { return err }
	once := func(tx *sql.Tx, work func() error) error { return second(in.Once(ctx, tx, "billing", "a", work)) }
	calls := map[string]func(*sql.Tx) error{
		"Add": func(tx *sql.Tx) error {
			return outbox.Add(ctx, tx, outrider.Event{AggregateType: "order", AggregateID: "1", Type: "Placed", Payload: []byte("1")})
		},
		"AddTasks": func(tx *sql.Tx) error { return second(outbox.AddTasks(ctx, tx, outrider.Task{Type: "Run"})) },
		"AddTasks, unique": func(tx *sql.Tx) error {
			return second(outbox.AddTasks(ctx, tx, outrider.Task{Type: "Run", Unique: "a"}))
		},
		"ReplaceTask": func(tx *sql.Tx) error {
			return second(outbox.ReplaceTask(ctx, tx, outrider.Task{Type: "Run", Unique: "a"}))
		},
		"Once": func(tx *sql.Tx) error { return once(tx, func() error { return nil }) },
	}
	config, err := mysql.ParseDSN("root@tcp(" + nodes[0].address + ")/conflicts")
	check(t, err)
	for _, config.InterpolateParams = range []bool{false, true} {
		db := capturetest.Open(t, "mysql", config.FormatDSN()).DB
		expect := func(name string, f func(*sql.Tx) error) {
			err := transact(db, func(tx *sql.Tx) error {
				check(t, second(tx.Exec(update)))
				return f(tx)
			})
			if !isConflict(err) {
				t.Errorf("%s, interpolateParams=%v: got %v, want error 1213", name, config.InterpolateParams, err)
			}
		}
		for name, call := range calls {
			expect(name+" after the conflict", func(tx *sql.Tx) error {
				win(update)
				return call(tx)
			})
			expect("COMMIT after "+name, func(tx *sql.Tx) error {
				check(t, call(tx))
				win(update)
				return nil
			})
		}
		// The server reports a conflict once. A caller that gets only the work's error may commit, without an error.
		expect("Once with work that fails", func(tx *sql.Tx) error {
			return once(tx, func() error {
				win(update)
				return errors.New("declined")
			})
		})
	}
	if n := nodes[0].admin.Text("select (select count(*) from outbox_events) + (select count(*) from outbox_tasks) + (select count(*) from inbox_events)"); n != "0" {
		t.Errorf("aborted transactions have left %s rows", n)
	}

	// Given a pool, AddTasks commits a batch that needs several statements.
	connector, err := mysql.NewConnector(config)
	check(t, err)
	pool := sql.OpenDB(hookedConnector{connector, func() {
		win("insert into outbox_tasks (task_type, unique_key) values ('Run', '0') on duplicate key update asked = asked + 1")
	}})
	defer pool.Close()
	batch := make([]outrider.Task, 10)
	for i := range batch {
		batch[i] = outrider.Task{Type: "Run", Unique: fmt.Sprint(i), Payload: []byte(strings.Repeat("1", 1<<19))}
	}
	if _, err := outbox.AddTasks(ctx, outrider.WithoutTransaction(pool), batch...); !isConflict(err) || nodes[0].admin.Text("select count(*) from outbox_tasks") != "1" {
		t.Errorf("AddTasks with a pool: got %v, want error 1213 and only the other node's task", err)
	}
}

// hookedConnector calls a function before each COMMIT.
type hookedConnector struct {
	driver.Connector
	before func()
}

func (c hookedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	return commitHook{Conn: conn, before: c.before}, err
}

// commitHook is both the connection and its transaction.
type commitHook struct {
	driver.Conn
	driver.Tx
	before func()
}

func (h commitHook) Begin() (_ driver.Tx, err error) {
	h.Tx, err = h.Conn.Begin() //nolint:staticcheck // the only method that driver.Conn has
	return h, err
}

func (h commitHook) Commit() error {
	h.before()
	return h.Tx.Commit()
}
