package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
)

// Sources whose rows carry their state: Outrider's own table on MySQL and MariaDB, and a
// team's on PostgreSQL.

// mysql and mariadb say where a scenario runs.
func mysql(e *env) string   { return e.mysql }
func mariadb(e *env) string { return e.mariadb }

// drainMySQL drains Outrider's own table to memory.
func drainMySQL(server func(*env) string, role string) func(context.Context, *env) (sample, error) {
	return func(ctx context.Context, e *env) (sample, error) {
		n := e.drained()
		dsn, drop, err := e.filledMySQL(ctx, server(e), n)
		if err != nil {
			return nil, err
		}
		defer drop()
		s, err := drain(ctx, n, childSpec{Role: role, DSN: dsn, Profile: e.profile})
		if err != nil {
			return nil, err
		}
		return s, withMySQL(dsn, func(db *sql.DB) error {
			var left int
			if err := db.QueryRowContext(ctx, `select count(*) from outbox_events where state <> 'PUBLISHED'`).Scan(&left); err != nil || left == 0 {
				return err
			}
			return fmt.Errorf("after the drain %d events are not published", left)
		})
	}
}

// withMySQL does something in a database.
func withMySQL(dsn string, do func(*sql.DB) error) error {
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		return err
	}
	return errors.Join(do(db), db.Close())
}

// onMySQL is the URL of a database on the server that another URL names.
func onMySQL(url, name string) string {
	base, _, _ := strings.Cut(url, "?")
	return base[:strings.LastIndexByte(base, '/')+1] + name + url[len(base):]
}

// onServer does something in none of its databases.
func onServer(server string, do func(*sql.DB) error) error {
	return withMySQL(onMySQL(server, "information_schema"), do)
}

// newMySQL makes a database with Outrider's tables.
func newMySQL(ctx context.Context, server string) (dsn, name string, err error) {
	name = fmt.Sprintf("outrider_bench_%d", time.Now().UnixNano())
	dsn = onMySQL(server, name)
	err = onServer(server, func(db *sql.DB) error {
		_, err := db.ExecContext(ctx, `create database `+name)
		return err
	})
	if err == nil {
		err = withMySQL(dsn, func(db *sql.DB) error {
			_, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.MySQL})
			return err
		})
	}
	return dsn, name, err
}

func dropMySQL(server, name string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := onServer(server, func(db *sql.DB) error {
		_, err := db.ExecContext(ctx, `drop database if exists `+name)
		return err
	})
	if err != nil {
		fmt.Fprintf(os.Stderr, "database %s is left: %v\n", name, err)
	}
}

// filledMySQL is a database with a backlog: a copy of one that is filled once.
func (e *env) filledMySQL(ctx context.Context, server string, n int) (dsn string, drop func(), err error) {
	what := fmt.Sprint(server, " ", n)
	from, ok := e.mysqlFilled[what]
	if !ok {
		dsn, name, err := newMySQL(ctx, server)
		if e.mysqlFilled == nil {
			e.mysqlFilled = map[string]filledMySQL{}
		}
		from = filledMySQL{server, name}
		e.mysqlFilled[what] = from // also for close, if it fails
		if err == nil {
			err = withMySQL(dsn, func(db *sql.DB) error { return fillMySQL(ctx, db, n) })
		}
		if err != nil {
			return "", nil, err
		}
	}
	dsn, name, err := newMySQL(ctx, server)
	drop = func() { dropMySQL(server, name) } //nolint:contextcheck // after an interrupt, too
	if err == nil {
		err = withMySQL(dsn, func(db *sql.DB) error {
			const columns = `event_id, aggregate_type, aggregate_id, event_type, payload`
			_, err := db.ExecContext(ctx, `insert into outbox_events (`+columns+`) select `+columns+` from `+from.name+`.outbox_events order by id`)
			if err == nil {
				_, err = db.ExecContext(ctx, `analyze table outbox_events`)
			}
			return err
		})
	}
	if err != nil {
		drop()
		return "", nil, err
	}
	return dsn, drop, nil
}

// filledMySQL is a database that is copied.
type filledMySQL struct{ server, name string }

func fillMySQL(ctx context.Context, db *sql.DB, n int) error {
	o, err := outrider.New(outrider.Config{Dialect: outrider.MySQL})
	if err != nil {
		return err
	}
	return fillWith(ctx, o, db, n)
}

// fillWith writes a backlog in transactions of a thousand.
func fillWith(ctx context.Context, o *outrider.Outbox, db *sql.DB, n int) error {
	for from := 0; from < n; from += 1000 {
		events := make([]outrider.Event, min(1000, n-from))
		for i := range events {
			events[i] = outrider.Event{AggregateType: "order", AggregateID: strconv.Itoa((from + i) * 7919 % keys), Type: "OrderPlaced",
				Payload: make([]byte, payload)}
		}
		if err := o.Add(ctx, outrider.WithoutTransaction(db), events...); err != nil {
			return err
		}
	}
	return nil
}

// teamTable is a table as teams make it, whose rows are marked while they are in hand.
var teamTable = rowstore.Table{
	Name: "events", Order: []string{"created_at", "id"}, AggregateType: "aggregate_type", AggregateID: "aggregate_id", Type: "event_type",
	Key: "event_key", Payload: "payload", CreatedAt: "created_at", PublishedAt: "published_at", Zone: "UTC",
	Status:   &rowstore.Status{Column: "status", Publishing: "PUBLISHING", Failed: "FAILED"},
	Attempts: "retry_count", Error: "last_error", ClaimedBy: "locked_by", ClaimedAt: "locked_at", StuckAfter: 5 * time.Minute,
}

const (
	teamColumns = `
		create table events (id uuid not null default gen_random_uuid(), aggregate_type varchar(60) not null, aggregate_id varchar(100) not null,
			event_type varchar(100) not null, event_key varchar(120) not null, payload jsonb not null, status varchar(20) not null default 'PENDING',
			retry_count int not null default 0, last_error text, locked_by varchar(80), locked_at timestamp,
			created_at timestamp not null default now(), published_at timestamp)`
	teamIndexes = `
		alter table events add primary key (id);
		create index on events (created_at) where status = 'PENDING'`
	teamEvents = `
		insert into events (id, aggregate_type, aggregate_id, event_type, event_key, payload, status, created_at, published_at)
		select case when $7 then lpad(to_hex((extract(epoch from $6::timestamp) * 1000000)::bigint + n), 32, '0')::uuid else gen_random_uuid() end,
			'order', n % $3, 'OrderPlaced', n % $3, jsonb_build_object('text', repeat('x', $4 - 13)), $5::varchar,
			$6::timestamp + n * interval '1 microsecond', case when $5::varchar = 'PUBLISHED' then $6::timestamp end
		from generate_series($1::bigint, $2::bigint) n`
	unpublished = `select count(*) from events where status <> 'PUBLISHED'`
)

// teams is a database with a team's table: with a backlog, behind so many events that were
// published before. inTime: ids grow with time, as UUIDs of version 7 do; else they are random.
func (e *env) teams(ctx context.Context, n, before int, inTime bool) (*database, error) {
	name, err := e.template(ctx, fmt.Sprint("team's ", n, " ", before, " ", inTime), "", func(d *database) error {
		cfg, err := pgx.ParseConfig(d.dsn)
		if err != nil {
			return err
		}
		db := stdlib.OpenDB(*cfg)
		defer db.Close()
		if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Rows}); err != nil {
			return err
		}
		if _, err := d.conn.Exec(ctx, teamColumns); err != nil {
			return err
		}
		const many = 100_000
		for from := 1; from <= before; from += many {
			if _, err := d.conn.Exec(ctx, teamEvents, from, min(before, from+many-1), keys, payload, "PUBLISHED", "2026-01-01", inTime); err != nil {
				return err
			}
		}
		if _, err := d.conn.Exec(ctx, teamIndexes); err != nil {
			return err
		}
		for from := 1; from <= n; from += 1000 {
			if _, err := d.conn.Exec(ctx, teamEvents, from, min(n, from+999), keys, payload, "PENDING", "2026-06-01", inTime); err != nil {
				return err
			}
		}
		_, err = d.conn.Exec(ctx, `vacuum analyze events`)
		return err
	})
	if err != nil {
		return nil, err
	}
	return e.create(ctx, name)
}

// drainTeams drains a team's table to memory.
func drainTeams(role string, before int, inTime bool) func(context.Context, *env) (sample, error) {
	return func(ctx context.Context, e *env) (sample, error) {
		n := e.drained()
		if before > 0 {
			before = e.n(before)
		}
		d, err := e.teams(ctx, n, before, inTime)
		if err != nil {
			return nil, err
		}
		defer d.drop()
		s, err := drain(ctx, n, childSpec{Role: role, DSN: d.dsn, Team: true, Profile: e.profile})
		if err != nil {
			return nil, err
		}
		return s, d.expect(ctx, 0, unpublished)
	}
}

// busy is how much of what they could writers write who leave room for others.
const busy = 0.6

// rowsTable is an empty one, and how an event of a key is written to it.
type rowsTable struct {
	server string
	dsn    string
	team   bool
	open   func(dsn string) (*sql.DB, error)
	insert string
	drop   func()
}

func emptyTeams(ctx context.Context, e *env) (*rowsTable, error) {
	d, err := e.teams(ctx, 0, 0, false)
	if err != nil {
		return nil, err
	}
	return &rowsTable{e.postgres, d.dsn, true, func(dsn string) (*sql.DB, error) { return sql.Open("pgx", dsn) },
		fmt.Sprintf(`insert into events (aggregate_type, aggregate_id, event_type, event_key, payload)
			select 'order', k, 'OrderPlaced', k, jsonb_build_object('text', repeat('x', %d)) from (select $1::text) x(k)`, payload-13), d.drop}, nil
}

func emptyMySQL(server func(*env) string) func(context.Context, *env) (*rowsTable, error) {
	return func(ctx context.Context, e *env) (*rowsTable, error) {
		dsn, drop, err := e.filledMySQL(ctx, server(e), 0)
		if err != nil {
			return nil, err
		}
		return &rowsTable{server(e), dsn, false, mystore.OpenDB,
			fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
				values ('order', ?, 'OrderPlaced', repeat('x', %d))`, payload), drop}, nil
	}
}

// rowsWriters measures writers of one event per commit, beside somebody who sends them: a relay,
// or a bare loop. "": nobody does. share is how much they write of what they could alone; 0: as
// much as they can.
func rowsWriters(role string, share float64, table func(context.Context, *env) (*rowsTable, error)) func(context.Context, *env) (sample, error) {
	return func(ctx context.Context, e *env) (sample, error) {
		t, err := table(ctx, e)
		if err != nil {
			return nil, err
		}
		defer t.drop()
		if most := e.most[t.server]; share > 0 && most == 0 {
			s, err := rowsWriters("", 0, table)(ctx, e)
			if err != nil {
				return nil, err
			}
			if e.most == nil {
				e.most = map[string]float64{}
			}
			e.most[t.server] = s[perSecond]
		}
		db, err := t.open(t.dsn)
		if err != nil {
			return nil, err
		}
		defer db.Close()
		db.SetMaxIdleConns(parallelWriters)
		load := func() (sample, error) {
			write := func(key string) error {
				_, err := db.ExecContext(ctx, t.insert, key)
				return err
			}
			if share == 0 {
				return commits(e, write)
			}
			interval := time.Duration(float64(time.Second) / (share * e.most[t.server]))
			reached, err := paced(ctx, parallelWriters, int64(e.n(40_000)), interval, func(i int64) error { return write(strconv.FormatInt(i%keys, 10)) })
			return sample{perSecond: reached}, err
		}
		if role == "" {
			return load()
		}
		spec := e.relaySpecs(1)[0]
		spec.Role, spec.DSN, spec.Team = role, t.dsn, t.team
		p, err := start(spec, nil)
		if err != nil {
			return nil, err
		}
		if err := p.await(ctx); err != nil {
			_, stopped := p.stop()
			return nil, errors.Join(err, stopped)
		}
		s, err := load()
		used, stopped := p.stop()
		maps.Copy(s, used)
		return s, errors.Join(err, stopped)
	}
}
