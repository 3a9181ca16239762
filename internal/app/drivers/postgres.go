package drivers

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/store"
)

type postgresDatabase struct {
	*config.Postgres
	pool    *connpool.Pool // may be nil
	drivers *driverkit.Set
}

func postgresOf(s config.Source) postgresDatabase {
	return postgresDatabase{s.Postgres, s.Pool, driverkit.Of(s.Drivers)}
}

func (c postgresDatabase) openStore(ctx context.Context, table *rowstore.Table, inspect bool, log *slog.Logger) (store.SQLStore, error) {
	source, err := c.dsnSource()
	if err != nil {
		return nil, err
	}
	cfg := pgstore.Config{DSN: c.DSN.Reveal(), DSNSource: source, Schema: c.Schema, TransactionMode: c.TransactionMode, Inspect: inspect,
		MaxConns: c.MaxConns, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log}
	if table != nil {
		return pgstore.OpenTable(ctx, cfg, *table)
	}
	cfg.Doorbell, cfg.PartitionSize = c.Doorbell, int64(c.PartitionSize)
	return pgstore.Open(ctx, cfg)
}

func (c postgresDatabase) openDB(p purpose) (*sql.DB, error) {
	if p == forOperations && c.pool != nil {
		return c.pool.Client(connpool.Background, pglogin.PlainUsage(c.Schema).Session()).OpenDB(), nil
	}
	login, cfg, err := c.login()
	if err != nil {
		return nil, err
	}
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec // a transaction pooler may not support prepared statements
	if p != forOperations {
		return login.OpenSchema(*cfg, c.Schema), nil
	}
	settings := pglogin.Plain(c.Schema)
	if c.TransactionMode {
		settings.Mode = pglogin.ModeTransaction
	}
	settings.Apply(cfg)
	return login.OpenDB(*cfg), nil
}

func (c postgresDatabase) newPool(resident int) (*connpool.Pool, error) {
	login, cfg, err := c.login()
	if err != nil {
		return nil, err
	}
	mode := pglogin.ModeProbe
	if c.TransactionMode {
		mode = pglogin.ModeTransaction
	}
	return login.NewPool(cfg, mode, connpool.Size{Limit: c.MaxConns, Resident: resident}), nil
}

func (c postgresDatabase) login() (*pglogin.Login, *pgx.ConnConfig, error) {
	cfg, err := pglogin.ParseDSN(c.DSN.Reveal())
	if err != nil {
		return nil, nil, err
	}
	source, err := c.dsnSource()
	if err != nil {
		return nil, nil, err
	}
	return pglogin.New(c.DSN.Reveal(), source), cfg, nil
}

// dsnSource provides the DSN of each new connection. It is nil if the DSN cannot change.
func (c postgresDatabase) dsnSource() (secret.Source, error) {
	if c.AWS == nil {
		return c.DSN.Source(), nil
	}
	return newRDSLogin(c.drivers.AWS, c.AWS, c.DSN.Reveal(), c.DSN.Source(), parsePostgresForRDS)
}

// currentDSN is for connections that are opened immediately.
func (c postgresDatabase) currentDSN(ctx context.Context) (string, error) {
	source, err := c.dsnSource()
	if err != nil {
		return "", err
	}
	return secret.Resolve(ctx, source, c.DSN.Reveal())
}

func (c postgresDatabase) address() string {
	parsed, err := pglogin.ParseDSN(c.DSN.Reveal())
	if err != nil {
		return ""
	}
	// Some providers select the server by the user's name or by an option.
	return fmt.Sprint(parsed.User, "@", parsed.Host, ":", parsed.Port, " ", parsed.RuntimeParams["options"])
}

func (c postgresDatabase) names() (database, schema string, err error) {
	parsed, err := pglogin.ParseDSN(c.DSN.Reveal())
	if err != nil {
		return "", "", err
	}
	return cmp.Or(parsed.Database, parsed.User), cmp.Or(c.Schema, firstSchema(parsed.RuntimeParams)), nil
}

// firstSchema returns the first named schema of a DSN's search_path, or "".
func firstSchema(parameters map[string]string) string {
	_, option, _ := strings.Cut(parameters["options"], "search_path=")
	option, _, _ = strings.Cut(option, " ")
	for name := range strings.SplitSeq(cmp.Or(parameters["search_path"], option), ",") {
		if name = strings.TrimSpace(name); !strings.HasPrefix(name, `"`) {
			name = strings.ToLower(name)
		}
		if name = strings.Trim(name, `"`); name != "$user" {
			return name
		}
	}
	return ""
}

// applicationSchema returns the schema of unqualified adopted tables, if it can differ from Outrider's.
func applicationSchema(s config.Source) string {
	if s.PostgresSchema() == "" {
		return ""
	}
	_, schema, _ := databaseOf(withoutSchema(s)).names() // the caller has parsed the DSN
	return cmp.Or(schema, "public")
}

func withoutSchema(s config.Source) config.Source {
	if s.Postgres != nil {
		s.Postgres = new(*s.Postgres)
		s.Postgres.Schema = ""
	}
	return s
}

func (postgresDatabase) locateTable(ctx context.Context, db *sql.DB, schema, table string) (location string, err error) {
	err = db.QueryRowContext(ctx, `select concat_ws('/', extract(epoch from pg_postmaster_start_time()), current_database(),
			to_regclass(concat_ws('.', quote_ident(nullif($1::text, '')), quote_ident($2::text)))::oid)`, schema, table).Scan(&location)
	return location, err
}
