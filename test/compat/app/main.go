// App is an application that the compatibility tests compile against both the
// release and the working tree. It must use only the released API.
//
//	app DSN event KEY NAME [DELAY]   enqueue an event
//	app DSN task NAME                enqueue a task
//	app DSN work COUNT [REJECT]      run COUNT tasks and print their names
//	app DSN inbox ID                 print whether the inbox has seen ID, and record it
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func main() {
	if err := run(context.Background(), os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, dsn, command string, args []string) error {
	db, dialect, err := connect(dsn)
	if err != nil {
		return err
	}
	defer db.Close()
	outbox, err := outrider.New(outrider.Config{Dialect: dialect})
	if err != nil {
		return err
	}
	switch command {
	case "event":
		event := outrider.Event{AggregateType: "order", AggregateID: args[0], Type: args[1], Payload: []byte(args[1])}
		if len(args) > 2 {
			if event.Delay, err = time.ParseDuration(args[2]); err != nil {
				return err
			}
		}
		return inTransaction(ctx, db, func(tx *sql.Tx) error { return outbox.Add(ctx, tx, event) })
	case "task":
		return inTransaction(ctx, db, func(tx *sql.Tx) error {
			_, err := outbox.AddTasks(ctx, tx, outrider.Task{Type: args[0], Unique: args[0], Payload: []byte(args[0])})
			return err
		})
	case "work":
		count, err := strconv.Atoi(args[0])
		if err != nil {
			return err
		}
		return work(ctx, dsn, dialect, count, args[1:])
	case "inbox":
		return receive(ctx, db, dialect, args[0])
	}
	return fmt.Errorf("unknown command %q", command)
}

func connect(dsn string) (*sql.DB, outrider.Dialect, error) {
	switch scheme, path, _ := strings.Cut(dsn, ":"); scheme {
	case "mysql":
		db, err := mystore.OpenDB(dsn)
		return db, outrider.MySQL, err
	case "sqlite":
		db, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(60000)&_txlock=immediate")
		return db, outrider.SQLite, err
	}
	db, err := sql.Open("pgx", dsn)
	return db, outrider.Postgres, err
}

func openTasks(ctx context.Context, dsn string, dialect outrider.Dialect) (*rowstore.Store, error) {
	switch dialect {
	case outrider.MySQL:
		s, err := mystore.OpenTable(ctx, mystore.Config{DSN: dsn}, rowstore.OutboxTasks)
		if err != nil {
			return nil, err
		}
		return s.Store, nil
	case outrider.SQLite:
		return sqlitestore.OpenTable(ctx, sqlitestore.Config{Path: strings.TrimPrefix(dsn, "sqlite:")}, rowstore.OutboxTasks)
	}
	return pgstore.OpenTable(ctx, pgstore.Config{DSN: dsn}, rowstore.OutboxTasks)
}

func work(ctx context.Context, dsn string, dialect outrider.Dialect, count int, reject []string) (err error) {
	s, err := openTasks(ctx, dsn, dialect)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	tasks, err := s.Tasks(ctx, "tasks", time.Second)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	worker, err := task.New(task.Config{
		Tasks: tasks, Concurrency: 1,
		Do: func(_ context.Context, t *store.Task) error {
			fmt.Println(string(t.Payload))
			if slices.Contains(reject, t.Type) {
				return task.Reject(errors.New("rejected"))
			}
			return nil
		},
		Ended: func(*store.Task, store.Outcome, time.Duration) {
			if count--; count == 0 {
				stop()
			}
		},
	})
	if err != nil {
		return err
	}
	worker.Run(ctx)
	return nil
}

func receive(ctx context.Context, db *sql.DB, dialect outrider.Dialect, id string) error {
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: dialect})
	if err != nil {
		return err
	}
	return inTransaction(ctx, db, func(tx *sql.Tx) error {
		seen, err := in.Once(ctx, tx, "billing", id, func() error { return nil })
		fmt.Println(seen)
		return err
	})
}

func inTransaction(ctx context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}
