package main

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/url"
	"os/exec"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// engine has what differs between servers.
type engine struct {
	server         string // URL, with any delay
	name, variable string
	dialect        outrider.Dialect
	dropOptions    string
	openDB         func(dsn string) (*sql.DB, error)
	openStore      func(ctx context.Context, dsn string) (store.SQLStore, error)
	fillRejected   func(*database, context.Context) error
	// unblock publishes the blocked events outside a range of row IDs.
	unblock []string
	// export writes all events to its standard output.
	export func(ctx context.Context, dsn url.URL) *exec.Cmd
}

func (e engine) url(database string) (*url.URL, error) {
	dsn, err := url.Parse(e.server)
	if err != nil || dsn.Host == "" {
		return nil, fmt.Errorf("%s is not a URL; run make bench-ops", e.variable)
	}
	dsn.Path = "/" + database
	return dsn, nil
}

var silent = slog.New(slog.DiscardHandler)

var engines = map[string]engine{
	"postgres": {
		name: "postgres", variable: testdb.EnvPostgres, dialect: outrider.Postgres, dropOptions: " with (force)",
		fillRejected: (*database).rejectByRelay,
		unblock:      []string{"delete from outbox_held_keys where head not between {range}", "vacuum analyze outbox_held_keys"},
		openDB:       func(dsn string) (*sql.DB, error) { return sql.Open("pgx", dsn) },
		openStore: func(ctx context.Context, dsn string) (store.SQLStore, error) {
			return pgstore.Open(ctx, pgstore.Config{DSN: dsn, Logger: silent})
		},
		export: func(ctx context.Context, dsn url.URL) *exec.Cmd {
			return exec.CommandContext(ctx, "psql", "-X", "-c", "copy (select * from outbox_events) to stdout", dsn.String())
		},
	},
	"mysql": {
		name: "mysql", variable: testdb.EnvMySQL, dialect: outrider.MySQL, openDB: mystore.OpenDB,
		fillRejected: (*database).rejectBySQL,
		unblock: []string{
			"update outbox_exceptions set live = 0, holds = 0 where live = 1 and conv(hex(right(row_id, 7)), 16, 10) not between {range}",
			"update outbox_events set state = 'PUBLISHED' where state = 'PENDING' and aggregate_id like 'order-%' and id not between {range}",
		},
		openStore: func(ctx context.Context, dsn string) (store.SQLStore, error) {
			return mystore.Open(ctx, mystore.Config{DSN: dsn})
		},
		export: func(ctx context.Context, dsn url.URL) *exec.Cmd {
			password, _ := dsn.User.Password()
			return exec.CommandContext(ctx, "mariadb", "--no-defaults", "--quick", "--batch", "-h", dsn.Hostname(), "-P", dsn.Port(),
				"-u", dsn.User.Username(), "--password="+password, "-e", "select * from outbox_events", dsn.Path[1:])
		},
	},
}
