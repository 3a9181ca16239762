package pglogin

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

// NewPool returns a pool whose connections are like those of Connect. It does not connect.
func (l *Login) NewPool(c *pgx.ConnConfig, mode Mode, size connpool.Size) *connpool.Pool {
	c = c.Copy()
	if c.DefaultQueryExecMode == pgx.QueryExecModeExec || c.DefaultQueryExecMode == pgx.QueryExecModeSimpleProtocol {
		// A pooler's DSN often asks for these modes, but the stores' queries need the types of their parameters.
		c.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	}
	c.DescriptionCacheCapacity = cmp.Or(c.DescriptionCacheCapacity, 512) // Usage.ExecMode can need this cache, which keeps nothing on the server
	s := &server{login: l, config: c, mode: make(chan Mode, 1)}
	s.mode <- mode
	return connpool.New(s, size)
}

// ModeOf returns the Mode of a result of NewPool, which is never ModeProbe.
func ModeOf(ctx context.Context, pool *connpool.Pool) (Mode, error) {
	s, ok := pool.Server().(*server)
	if !ok {
		return ModeDetect, errors.New("the pool does not lead to PostgreSQL")
	}
	return s.resolveMode(ctx)
}

// server implements connpool.Server.
type server struct {
	login  *Login
	config *pgx.ConnConfig
	mode   chan Mode // empty while a caller resolves it
}

func (s *server) resolveMode(ctx context.Context) (mode Mode, err error) {
	select {
	case mode = <-s.mode:
	case <-ctx.Done():
		return ModeDetect, ctx.Err()
	}
	if mode == ModeProbe {
		if mode, err = s.login.ProbeMode(ctx, s.config); err != nil {
			mode = ModeProbe
		}
	}
	s.mode <- mode
	return mode, err
}

func (s *server) Tracker() *dbserver.Tracker { return s.login.tracker }

func (*server) IsFull(err error) bool { return isFull(err) }

func (s *server) Connect(ctx context.Context) (connpool.Conn, error) {
	mode, err := s.resolveMode(ctx)
	if err != nil {
		return nil, err
	}
	config := s.config.Copy()
	if mode != ModeSession {
		config.BuildFrontend = buildFrontend
	}
	opened, err := connector{s.login, config}.Connect(ctx)
	if err != nil {
		return nil, err
	}
	inner, ok := opened.(*stdlib.Conn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("unsupported connection type %T", opened), opened.Close())
	}
	conn := &pooledConn{Conn: inner}
	if conn.transport, err = startTransport(ctx, inner.Conn().PgConn(), mode); err != nil {
		_ = inner.Close() // err is the error to report
		return nil, err
	}
	return conn, nil
}

// Usage is what a component needs of a connection.
type Usage struct {
	// Settings.Mode is ignored, because it belongs to the pool.
	Settings Settings
	// ExecMode, if set, replaces that of the pool, except in batches.
	ExecMode pgx.QueryExecMode
	// Prepare, if set, is called before each use, with the settings in effect.
	Prepare func(context.Context, *pgx.Conn) error
}

// PlainUsage is the Usage of packages ops and migrate, whose statements are not prepared.
func PlainUsage(schema string) Usage {
	return Usage{Settings: Plain(schema), ExecMode: pgx.QueryExecModeExec}
}

// Session returns the argument of connpool.Pool.Client for a result of NewPool.
func (u Usage) Session() connpool.Session {
	return connpool.Session{Key: u.Settings.Session, Prepare: func(ctx context.Context, conn connpool.Conn, class connpool.Class) error {
		c, ok := conn.(*pooledConn)
		if !ok {
			return errors.New("the pool does not lead to PostgreSQL")
		}
		if class == connpool.Dedicated {
			c.Conn.Conn().PgConn().CustomData()[dedicatedKey] = true
		}
		c.execMode = u.ExecMode
		if err := c.use(ctx, u.Settings); err != nil || u.Prepare == nil {
			return err
		}
		return u.Prepare(ctx, c.Conn.Conn())
	}}
}

// pooledConn implements connpool.Conn.
type pooledConn struct {
	*stdlib.Conn
	transport *transport // nil if the settings belong to the session
	settings  string     // Settings.Session of those in effect
	execMode  pgx.QueryExecMode
}

var parameterName = regexp.MustCompile(`(?:^|;)\s*set (\w+) =|set_config\('([\w.]+)'`)

var firstSetting = regexp.MustCompile(`^\s*set \w+ = (\w+|'[\w ]+');`)

// changeSettings returns the statements that replace one Settings.Session with another. It omits the
// settings with which both begin.
func changeSettings(from, to string) (statements string) {
	for first := firstSetting.FindString(from); first != "" && strings.HasPrefix(to, first); first = firstSetting.FindString(from) {
		from, to = from[len(first):], to[len(first):]
	}
	for _, name := range parameterName.FindAllStringSubmatch(from, -1) {
		statements += "reset " + name[1] + name[2] + ";"
	}
	return statements + to
}

// use replaces the settings. The statements are one transaction, so an error changes nothing. RESET ALL
// would also undo what a pooler in session mode has set on behalf of the DSN.
func (c *pooledConn) use(ctx context.Context, s Settings) error {
	switch {
	case c.settings == s.Session:
	case c.transport != nil:
		c.transport.use(s)
	default:
		if err := c.Conn.Conn().PgConn().Exec(ctx, changeSettings(c.settings, s.Session)).Close(); err != nil {
			return err
		}
	}
	c.settings = s.Session
	return nil
}

func (c *pooledConn) IsValid() bool {
	conn := c.Conn.Conn().PgConn()
	return !conn.IsClosed() && !conn.IsBusy() && conn.TxStatus() == 'I'
}

func (c *pooledConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	return c.Conn.ExecContext(ctx, query, c.withMode(args))
}

func (c *pooledConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if statements, ok := pipelined(args); ok {
		return queryAll(ctx, c.Conn.Conn(), statements)
	}
	return c.Conn.QueryContext(ctx, query, c.withMode(args))
}

func (c *pooledConn) withMode(args []driver.NamedValue) []driver.NamedValue {
	if c.execMode == 0 {
		return args
	}
	return append([]driver.NamedValue{{Value: c.execMode}}, args...)
}

// Underlying returns the connection of pgx for the argument of sql.Conn.Raw.
func Underlying(driverConn any) (*pgx.Conn, error) {
	switch c := connpool.Unwrap(driverConn).(type) {
	case *pooledConn:
		return c.Conn.Conn(), nil
	case interface{ Conn() *pgx.Conn }:
		return c.Conn(), nil
	}
	return nil, fmt.Errorf("a connection of type %T does not use the pgx driver", driverConn)
}
