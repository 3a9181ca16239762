package pgstore

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

// commonSettings override the defaults of the role and the database for both kinds of store.
//
// A query must see what was committed while it waited for a lock, and must not wait forever.
// Sequential scans are disabled because the statistics of an outbox are often missing or
// outdated: the planner would read the whole table for a page of IDs.
const commonSettings = `
	set default_transaction_isolation = 'read committed';
	set enable_seqscan = off;
	set jit = off;
	set statement_timeout = '60s';
	set idle_in_transaction_session_timeout = '60s';
	set idle_session_timeout = 0;
	set standard_conforming_strings = on;`

// streamSettings apply to Outrider's own tables. Row security would silently hide events, and
// the position would move past them; with row_security off, the query fails instead.
const streamSettings = commonSettings + `
	set enable_bitmapscan = off;
	set row_security = off;
	set plan_cache_mode = force_generic_plan;`

// rowSettings apply to adopted tables and tasks, whose rows the application may lock.
// rowstore checks row security itself.
const rowSettings = commonSettings + `
	set lock_timeout = '10s';`

// flushCommits returns a statement that makes commits durable, for the session or for the
// transaction. What is sent next depends on them. A stricter setting is kept.
func flushCommits(local bool) string {
	return `select set_config('synchronous_commit', 'local', ` + strconv.FormatBool(local) + `) where current_setting('synchronous_commit') = 'off'`
}

// localSettings returns statements that apply settings to a transaction that has just begun.
func localSettings(settings string, path searchPath) string {
	return `set local transaction isolation level read committed;` + strings.Join(localParameters(settings, path), ";")
}

var setStatement = regexp.MustCompile(`set (\w+) = '?([^';]+)'?;`)

// localParameters combines the settings in one statement, because each transaction repeats them.
func localParameters(settings string, path searchPath) []string {
	statements := []string{`select` + setStatement.ReplaceAllString(settings, `pg_catalog.set_config('$1', '$2', true),`) + ` (` + flushCommits(true) + `)`}
	if setPath, ok := strings.CutPrefix(path.statement(true), ";"); ok {
		statements = append(statements, setPath)
	}
	return statements
}

// sessionSettings returns settings for all statements of a connection, with or without a pooler.
func sessionSettings(settings string, path searchPath) pglogin.Settings {
	return pglogin.Settings{Session: settings + flushCommits(false) + path.statement(false), Local: localParameters(settings, path), ReadCommitted: true}
}

// inspectUsage is for a stream with Config.Inspect, which applies its settings to each transaction. Its
// statements are described inside their transaction, and none is kept.
func inspectUsage(path searchPath) pglogin.Usage {
	return pglogin.Usage{Settings: pglogin.Plain(path.schema), ExecMode: pgx.QueryExecModeDescribeExec}
}

// openPool returns the process's pool if ctx has one, or else a new one, and its mode.
func openPool(ctx context.Context, cfg Config) (*connpool.Pool, pglogin.Mode, error) {
	pool := connpool.From(ctx)
	if pool == nil {
		conn, err := pglogin.ParseDSN(cfg.DSN)
		if err != nil {
			return nil, 0, err
		}
		mode := pglogin.ModeProbe
		if cfg.TransactionMode {
			mode = pglogin.ModeTransaction
		} else if cfg.Inspect {
			mode = pglogin.ModeDetect
		}
		pool = pglogin.New(cfg.DSN, cfg.DSNSource).NewPool(conn, mode, connpool.Size{Limit: cfg.MaxConns})
	}
	mode, err := pglogin.ModeOf(ctx, pool)
	if err != nil {
		return nil, 0, connectError(err)
	}
	return pool, mode, nil
}

// ErrDSN reports an invalid DSN without revealing it.
var ErrDSN = pglogin.ErrDSN
