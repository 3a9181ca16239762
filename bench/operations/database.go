package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// database is an open outbox. The table bench_reusable marks it as loaded and unchanged.
type database struct {
	engine  engine
	dsn     url.URL
	events  int
	blocked int // keys
	db      *sql.DB
	store   store.SQLStore
	outbox  *outrider.Outbox
	service *ops.Service
}

// open returns a database from an earlier scenario or run, or creates and fills it.
func (b *bench) open(ctx context.Context, kind string, events int, fill func(*database, context.Context) error) (*database, error) {
	return b.openWith(ctx, kind, events, (*database).connect, fill)
}

func (b *bench) openWith(ctx context.Context, kind string, events int, connect, fill func(*database, context.Context) error) (*database, error) {
	name := fmt.Sprintf("%s_%s_%d", b.prefix, kind, events)
	if d := b.databases[name]; d != nil {
		return d, nil
	}
	dsn, err := b.engine.url(name)
	if err != nil {
		return nil, err
	}
	d, err := newDatabase(b.engine, *dsn, events)
	if err != nil {
		return nil, err
	}
	b.databases[name] = d
	if d.reusable(ctx) {
		return d, connect(d, ctx)
	}
	fmt.Fprintln(b.out, "loading", name)
	d.db.SetMaxIdleConns(0) // its connections would outlive the database
	if err := b.onServer(ctx, b.dropSQL(name), "create database "+name); err != nil {
		return nil, err
	}
	if err := connect(d, ctx); err != nil {
		return nil, err
	}
	if err := fill(d, ctx); err != nil {
		return nil, err
	}
	return d, execAll(ctx, d.db, "create table bench_reusable (n int primary key)")
}

func (b *bench) dropSQL(name string) string {
	return "drop database if exists " + name + b.engine.dropOptions
}

func (b *bench) onServer(ctx context.Context, statements ...string) error {
	dsn, err := b.engine.url(b.engine.name) // each server has a database with its own name
	if err != nil {
		return err
	}
	db, err := b.engine.openDB(dsn.String())
	if err != nil {
		return err
	}
	defer db.Close()
	return execAll(ctx, db, statements...)
}

func (b *bench) close(ctx context.Context) (err error) {
	for name, d := range b.databases {
		keep := b.keep && d.reusable(ctx)
		if d.close(); !keep {
			err = errors.Join(err, b.onServer(ctx, b.dropSQL(name)))
		}
	}
	return err
}

func newDatabase(e engine, dsn url.URL, events int) (*database, error) {
	outbox, err := outrider.New(outrider.Config{Dialect: e.dialect})
	if err != nil {
		return nil, err
	}
	db, err := e.openDB(dsn.String())
	return &database{engine: e, dsn: dsn, events: events, blocked: events / blockEvery, db: db, outbox: outbox}, err
}

func (d *database) connectPool(ctx context.Context) error {
	d.db.SetMaxOpenConns(2 * writers)
	d.db.SetMaxIdleConns(2 * writers)
	return d.db.PingContext(ctx)
}

func (d *database) connect(ctx context.Context) error {
	if err := d.connectPool(ctx); err != nil {
		return err
	}
	for _, set := range []migrate.Set{migrate.Stream, migrate.Ops} {
		if _, err := migrate.Up(ctx, d.db, migrate.Options{Dialect: d.engine.dialect, Set: set}); err != nil {
			return err
		}
	}
	s, err := d.engine.openStore(ctx, d.dsn.String())
	if err != nil {
		return err
	}
	d.store = s
	d.service, err = ops.NewService(ops.ServiceConfig{
		Store: s, DB: d.db, Dialect: d.engine.dialect, Logger: silent, Retention: &ops.Policy{Published: retention},
	})
	return err
}

func (d *database) close() {
	if d.store != nil {
		_ = d.store.Close() // the measurements are complete
	}
	d.db.Close()
}

func (d *database) reusable(ctx context.Context) bool {
	return execAll(ctx, d.db, "select n from bench_reusable") == nil
}

// consume prevents reuse. A scenario calls it before it changes events.
func (d *database) consume(ctx context.Context) error {
	return execAll(ctx, d.db, "drop table bench_reusable")
}

func execAll(ctx context.Context, db *sql.DB, statements ...string) error {
	for _, statement := range statements {
		if _, err := db.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%.60q: %w", statement, err)
		}
	}
	return nil
}

// expect guards against measuring less work than was intended.
func expect[N int | int64](what string, got N, want int) error {
	if int(got) != want {
		return fmt.Errorf("%s: got %d, want %d", what, got, want)
	}
	return nil
}
