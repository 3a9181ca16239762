package pglogin

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// origin records how an admitted connection was opened.
type origin struct {
	login  *Login
	config *pgx.ConnConfig // before prepare
	link   *dbserver.Link
}

const originKey = "outrider.origin"

// prepare changes c into the configuration of one new connection. That connection has the current
// credentials, and fails unless the Tracker admits its server; see dbserver.Link.Admit.
func (l *Login) prepare(ctx context.Context, c *pgx.ConnConfig, lastAttempt bool) error {
	base := c.Copy()
	if err := l.Refresh(ctx, c); err != nil {
		return err
	}
	if err := l.chooseHost(ctx, &c.Config); err != nil {
		return err
	}
	link := l.tracker.NewLink(func(ctx context.Context) error {
		conn, err := l.Connect(ctx, base)
		if err != nil {
			return err
		}
		return conn.Close(ctx)
	})
	c.DialFunc = link.Dialer(base.DialFunc)
	c.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		// A full pooler accepts the login and queues its first query, which the driver's timeout does not cover.
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.ConnectTimeout, connectTimeout))
		defer cancel()
		if base.AfterConnect != nil {
			if err := base.AfterConnect(ctx, conn); err != nil {
				return err
			}
		}
		row, err := queryRow(ctx, conn, serverIdentity, `pg_catalog.current_setting('transaction_read_only')`,
			`session_user`, `pg_catalog.current_setting('application_name')`)
		if err != nil {
			return err
		}
		if c.RuntimeParams["replication"] == "" { // a stream can be silent, and has its own timeout
			link.SetInquiry(func(ctx context.Context) (bool, error) { return l.isRunning(ctx, base, row[2], row[3]) })
		}
		conn.CustomData()[originKey] = origin{l, base, link}
		return link.Admit(dbserver.Identity{Run: row[0], ReadOnly: row[1] == "on"}, lastAttempt)
	}
	c.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
		if err.Code == codeReadOnly {
			l.tracker.Expire()
		}
		return base.OnPgError == nil || base.OnPgError(conn, err)
	}
	return nil
}

// isRunning implements dbserver.Inquiry. A pooler hides the session of a connection, so any session with
// its user and name counts. A statement that was in a pooler's queue has begun when this login ends.
func (l *Login) isRunning(ctx context.Context, c *pgx.ConnConfig, user, name string) (running bool, err error) {
	conn, err := l.Connect(ctx, c)
	if err != nil {
		return false, err
	}
	defer conn.Close(ctx)
	if !ctxtime.Sleep(ctx, 2*time.Second) {
		return false, ctx.Err()
	}
	// The state is NULL for the session of another user, as after a change of the credentials.
	err = conn.QueryRow(ctx, `select exists (select from pg_catalog.pg_stat_activity
		where datname = pg_catalog.current_database() and usename = $1 and application_name = $2 and pid <> pg_catalog.pg_backend_pid()
		  and backend_type is distinct from 'walsender' and wait_event_type is distinct from 'Client'
		  and coalesce(state not like 'idle%', true) and coalesce(least(xact_start, query_start) < pg_catalog.now() - interval '1 s', true))`,
		pgx.QueryExecModeExec, user, name).Scan(&running)
	return running, err
}

// Reusable reports whether a connection of a Login may begin further work.
func Reusable(conn *pgx.Conn) bool {
	o, ok := conn.PgConn().CustomData()[originKey].(origin)
	return ok && o.link.Reusable()
}

// Connect opens a connection.
func (l *Login) Connect(ctx context.Context, base *pgx.ConnConfig) (*pgx.Conn, error) {
	return dbserver.Connect(func(lastAttempt bool) (*pgx.Conn, error) {
		c := base.Copy()
		if err := l.prepare(ctx, c, lastAttempt); err != nil {
			return nil, err
		}
		return pgx.ConnectConfig(ctx, c)
	})
}

// OpenDB returns a pool whose connections are like those of Connect.
func (l *Login) OpenDB(c pgx.ConnConfig) *sql.DB {
	return l.tracker.Register(sql.OpenDB(connector{l, c.Copy()}))
}

// connector implements driver.Connector.
type connector struct {
	login *Login
	base  *pgx.ConnConfig
}

func (connector) Driver() driver.Driver { return stdlib.GetDefaultDriver() }

func (n connector) Connect(ctx context.Context) (driver.Conn, error) {
	return dbserver.Connect(func(lastAttempt bool) (driver.Conn, error) {
		c := n.base.Copy()
		if err := n.login.prepare(ctx, c, lastAttempt); err != nil {
			return nil, err
		}
		return stdlib.GetConnector(*c, stdlib.OptionResetSession(func(_ context.Context, conn *pgx.Conn) error {
			if !Reusable(conn) {
				return driver.ErrBadConn
			}
			return nil
		}), stdlib.OptionShouldPing(func(_ context.Context, p stdlib.ShouldPingParams) bool {
			return shouldPing(p.Conn, p.IdleDuration)
		})).Connect(ctx)
	})
}

// dedicatedKey marks a connection of class connpool.Dedicated, whose user reconnects after an error.
const dedicatedKey = "outrider.dedicated"

// pingAfter exceeds the interval at which an idle process reads its pauses, so that no ping precedes each read.
const pingAfter = 3 * time.Second

// shouldPing excludes a dedicated connection, and one that will be discarded: its server may hang.
func shouldPing(conn *pgx.Conn, idle time.Duration) bool {
	return idle > pingAfter && Reusable(conn) && conn.PgConn().CustomData()[dedicatedKey] == nil
}

// CurrentConfig returns the configuration for one more connection like conn. If conn came from a
// Login, it has the current credentials, because those of conn may have expired.
func CurrentConfig(ctx context.Context, conn *pgx.Conn) (*pgconn.Config, error) {
	o, ok := conn.PgConn().CustomData()[originKey].(origin)
	if !ok {
		return &conn.Config().Config, nil
	}
	c := o.config.Copy()
	return &c.Config, o.login.prepare(ctx, c, true)
}
