package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
)

// app is the application: its database, and where it keeps its tasks.
type app struct {
	db     *sql.DB
	outbox *outrider.Outbox // nil: the tasks are in a table of its own
}

// schema is the application's.
var schema = []string{
	`create table if not exists websites (id binary(16) primary key, url varchar(500) not null unique, category varchar(100), classified int not null default 0)`,
	`create table if not exists website_category_classification_outbox (id binary(16) primary key, website_id binary(16) not null unique,
		status enum('PENDING','PROCESSING','COMPLETED','FAILED') not null, attempt_count int not null, attempted_at timestamp(6) null,
		last_error_message varchar(1000) null, created_at timestamp(6) not null, version bigint not null, key (status, attempted_at, created_at))`,
}

// ownTable says which column of the application's own table is what.
var ownTable = rowstore.Table{
	Name: "website_category_classification_outbox", Order: []string{"created_at"}, AggregateType: "=website", AggregateID: "website_id", Type: "=Classify",
	CreatedAt: "created_at", Status: &rowstore.Status{Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED", Discarded: "COMPLETED"},
	Attempts: "attempt_count", AttemptsCount: "claims", Error: "last_error_message", ClaimedAt: "attempted_at", Version: "version",
}

func open(ctx context.Context, dsn string, outbox bool) (_ *app, err error) {
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, db.Close())
		}
	}()
	for _, table := range schema {
		if _, err := db.ExecContext(ctx, table); err != nil {
			return nil, err
		}
	}
	a, set := &app{db: db}, migrate.Rows
	if outbox {
		set = migrate.Tasks
		if a.outbox, err = outrider.New(outrider.Config{Dialect: outrider.MySQL}); err != nil {
			return nil, err
		}
	}
	_, err = migrate.Up(ctx, db, migrate.Options{Dialect: outrider.MySQL, Set: set})
	return a, err
}

// tasks are those of the table that the application uses.
func (a *app) tasks(ctx context.Context, dsn string, lease, rest time.Duration) (*rowstore.Tasks, func() error, error) {
	table := ownTable
	if a.outbox != nil {
		table = rowstore.OutboxTasks
	}
	table.StuckAfter = lease
	s, err := mystore.OpenTable(ctx, mystore.Config{DSN: dsn}, table)
	if err != nil {
		return nil, nil, err
	}
	q, err := s.Tasks(ctx, "classifier", rest)
	if err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	return q, s.Close, nil
}

// addMany adds websites, of which some are there already.
func (a *app) addMany(ctx context.Context, n int) error {
	for i := range n {
		if err := a.add(ctx, fmt.Sprintf("https://%d.example", i)); err != nil {
			return err
		}
	}
	return nil
}

// add stores a website, and a task if it is new: both, or neither. Many may add the same one
// at once.
func (a *app) add(ctx context.Context, url string) error {
	tx, err := a.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // nothing to roll back after the commit
	id := outrider.NewID()
	r, err := tx.ExecContext(ctx, `insert ignore into websites (id, url) values (unhex(replace(?, '-', '')), ?)`, id, url)
	if err != nil {
		return err
	}
	if n, err := r.RowsAffected(); err != nil || n == 0 {
		return err // it is known
	}
	if a.outbox != nil {
		err = classifyWebsite.With(outrider.Task{Unique: id, Once: true}).Add(ctx, a.outbox, tx, &website{ID: id})
	} else {
		_, err = tx.ExecContext(ctx, `insert into website_category_classification_outbox (id, website_id, status, attempt_count, created_at, version)
			values (unhex(replace(uuid(), '-', '')), unhex(replace(?, '-', '')), 'PENDING', 0, now(6), 0)`, id)
	}
	if err != nil {
		return err
	}
	return tx.Commit()
}
