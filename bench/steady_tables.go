package main

import (
	"context"
	"database/sql"
	"strings"

	"github.com/outrider-dev/outrider/mystore"
)

// steadyPayload is a JSON document of the usual size.
var steadyPayload = []byte(`{"text": "` + strings.Repeat("x", payload-12) + `"}`)

// steadyTable is an empty outbox table in a database of its own.
type steadyTable struct {
	db        *sql.DB
	insert    string // takes the event ID, the key and the payload
	server    int    // process ID of the database server
	publisher childSpec
	drop      func()
}

type openSteadyTable func(context.Context, *env) (*steadyTable, error)

func (t *steadyTable) close() {
	if t.db != nil {
		_ = t.db.Close() // the database is dropped next
	}
	t.drop()
}

// connect opens the writers' connections and runs the setup statements. It closes the table if it fails.
func (t *steadyTable) connect(ctx context.Context, setup ...string) (_ *steadyTable, err error) {
	defer func() {
		if err != nil {
			t.close()
		}
	}()
	findServer := postgresProcess
	if dsn := t.publisher.DSN; strings.HasPrefix(dsn, "mysql:") {
		findServer = mysqlProcess
		t.db, err = mystore.OpenDB(dsn)
	} else {
		t.db, err = sql.Open("pgx", dsn)
	}
	if err != nil {
		return nil, err
	}
	t.db.SetMaxIdleConns(parallelWriters)
	for _, statement := range setup {
		if _, err := t.db.ExecContext(ctx, statement); err != nil {
			return nil, err
		}
	}
	t.server, err = findServer(ctx, t.db)
	return t, err
}

func nativePostgres(ctx context.Context, e *env) (*steadyTable, error) {
	d, err := e.empty(ctx)
	if err != nil {
		return nil, err
	}
	return (&steadyTable{drop: d.drop, publisher: childSpec{Role: roleRelay, DSN: d.dsn},
		insert: `insert into outbox_events (event_id, aggregate_type, aggregate_id, event_type, payload)
			values ($1, 'order', $2, 'OrderPlaced', $3)`}).connect(ctx)
}

func adoptedPostgres(ctx context.Context, e *env) (*steadyTable, error) {
	d, err := e.teams(ctx, 0, 0, false)
	if err != nil {
		return nil, err
	}
	return (&steadyTable{drop: d.drop, publisher: childSpec{Role: roleRelay, DSN: d.dsn, Team: true},
		insert: `insert into events (id, aggregate_type, aggregate_id, event_type, event_key, payload)
			values ($1, 'order', $2, 'OrderPlaced', $2, $3)`}).connect(ctx)
}

func plainPostgres(ctx context.Context, e *env) (*steadyTable, error) {
	d, err := e.create(ctx, "")
	if err != nil {
		return nil, err
	}
	if err := d.makePlain(ctx); err != nil {
		d.drop()
		return nil, err
	}
	return (&steadyTable{drop: d.drop, publisher: childSpec{Role: rolePollingLoop, DSN: d.dsn},
		insert: `insert into outbox (event_id, aggregate_id, event_type, payload) values ($1, $2, 'OrderPlaced', $3)`}).connect(ctx)
}

// statusPostgres is a typical hand-written outbox, with a unique event ID and an index on the status.
func statusPostgres(ctx context.Context, e *env) (*steadyTable, error) {
	d, err := e.create(ctx, "")
	if err != nil {
		return nil, err
	}
	return (&steadyTable{drop: d.drop, publisher: childSpec{DSN: d.dsn},
		insert: `insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload)
			values ($1, 'order', $2, 'OrderPlaced', $3)`}).connect(ctx, `
		create table order_outbox (id bigint generated always as identity primary key, event_id uuid not null unique,
			aggregate_type varchar(100) not null, aggregate_id varchar(100) not null, event_type varchar(100) not null,
			payload bytea not null, status varchar(20) not null default 'PENDING', retry_count int not null default 0,
			next_retry_at timestamptz, created_at timestamptz not null default now(), published_at timestamptz)`,
		`create index on order_outbox (status, id)`)
}

const mysqlInsert = `insert into outbox_events (event_id, aggregate_type, aggregate_id, event_type, payload)
	values (uuid_to_bin(?), 'order', ?, 'OrderPlaced', ?)`

func nativeMySQL(ctx context.Context, e *env) (*steadyTable, error) {
	dsn, drop, err := e.filledMySQL(ctx, e.mysql, 0)
	if err != nil {
		return nil, err
	}
	return (&steadyTable{drop: drop, publisher: childSpec{Role: roleRelay, DSN: dsn}, insert: mysqlInsert}).connect(ctx)
}

func streamMySQL(ctx context.Context, e *env) (*steadyTable, error) {
	dsn, drop, err := streamLayout.filled(ctx, e, 0)
	if err != nil {
		return nil, err
	}
	return (&steadyTable{drop: drop, publisher: childSpec{Role: roleRelay, DSN: dsn, Stream: true}, insert: mysqlInsert}).connect(ctx)
}

func plainMySQL(ctx context.Context, e *env) (*steadyTable, error) {
	dsn, drop, err := loopLayout.filled(ctx, e, 0)
	if err != nil {
		return nil, err
	}
	return (&steadyTable{drop: drop, publisher: childSpec{Role: rolePollingLoop, DSN: dsn},
		insert: `insert into outbox (event_id, aggregate_id, event_type, payload) values (?, ?, 'OrderPlaced', ?)`}).connect(ctx)
}
