package embedded

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

// probeSearchPath sets omitSearchPath if the DSN has a search path that a pooler refuses or ignores.
// Other connections keep the parameter, because the triggers of an adopted table can depend on it.
// Later steps report any other error.
func (l *login) probeSearchPath(ctx context.Context, s Settings) {
	if s.Application == nil || len(s.Application.View.path()) == 0 || l.set(s.Database) != nil {
		return
	}
	c, err := pgx.ParseConfig(*l.dsn.Load())
	if err != nil || c.RuntimeParams["search_path"] == "" {
		return
	}
	pglogin.SetDefaults(c)
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, c)
	if err != nil {
		refusal, ok := errors.AsType[*pgconn.PgError](err)
		l.omitSearchPath = ok && pglogin.FromPooler(refusal) && strings.Contains(refusal.Message, "search_path")
		return
	}
	defer conn.Close(ctx)
	var applied bool
	var path []string
	err = conn.QueryRow(ctx, `select source in ('client', 'session'), current_schemas(false)::text[] from pg_settings where name = 'search_path'`,
		pgx.QueryExecModeExec).Scan(&applied, &path)
	l.omitSearchPath = err == nil && !applied && !slices.Equal(path, s.Application.View.path())
}

// replaceSearchPath names the schemas in which the application finds its tables. The schema setting works through a pooler.
func (c *configurer) replaceSearchPath() {
	app := c.Application.View
	for _, name := range []string{"outbox_events", "outbox_tasks", "outbox_migrations"} {
		if schema, kind := app.find("", name); kind != "" {
			c.Schema = cmp.Or(c.Schema, schema)
		}
	}
	c.Schema = cmp.Or(c.Schema, app.path()[0])
	if c.first.Has("table") {
		name := c.first.Map("table").Text("name")
		if schema, kind := app.find(sqldb.SplitName(name)); kind != "" {
			c.first.Map("table").Set("name", sqldb.WithDefaultSchema(name, schema))
		}
	}
}
