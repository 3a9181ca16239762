package pglogin

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/pgschema"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// OpenSchema is like OpenDB, but schema is the only one in the search path of every statement.
// The empty schema keeps the default search path.
//
// A direct connection sets the search path for its session. Behind a pooler, other clients
// would inherit that setting, so the connection sets it in each transaction instead.
func (l *Login) OpenSchema(c pgx.ConnConfig, schema string) *sql.DB {
	if schema == "" {
		return l.OpenDB(c)
	}
	return sql.OpenDB(schemaConnector{stdlib.GetConnector(c, stdlib.OptionBeforeConnect(l.Refresh)), schema})
}

type schemaConnector struct {
	driver.Connector
	schema string
}

func (s schemaConnector) Connect(ctx context.Context) (driver.Conn, error) {
	opened, err := s.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	c, ok := opened.(*stdlib.Conn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("unexpected connection type %T", opened), opened.Close())
	}
	// A pooler announces a process ID of its own, because it has to route cancel requests.
	set, err := c.Conn().Exec(ctx, `select pg_catalog.set_config('search_path', $1, false) where pg_catalog.pg_backend_pid() = $2::bigint`,
		pgx.QueryExecModeExec, sqldb.For(outrider.Postgres).Quote(s.schema), int64(c.Conn().PgConn().PID()))
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if set.RowsAffected() == 1 {
		return c, nil
	}
	return &pooledConn{c, pgschema.SetLocal(s.schema)}, nil
}

// stdlibConn lets pooledConn embed the driver's connection without hiding its Conn method.
type stdlibConn = stdlib.Conn

// pooledConn runs every statement in a transaction that starts with setPath.
type pooledConn struct {
	*stdlibConn
	setPath string
}

var beginStatement = regexp.MustCompile(`(?i)^\s*(begin|start\s+transaction)\b[^;]*$`)

func (c *pooledConn) inTransaction() bool { return c.Conn().PgConn().TxStatus() != 'I' }

// control runs a statement without parameters. After an error, it closes a connection that is
// still in a transaction, because the caller does not know about that transaction.
func (c *pooledConn) control(ctx context.Context, statement string) error {
	_, err := c.stdlibConn.ExecContext(ctx, statement, nil)
	if err != nil && c.inTransaction() {
		_ = c.Close() // the statement's error is the cause
	}
	return err
}

// finish ends the transaction of a single statement, whose result is err.
func (c *pooledConn) finish(ctx context.Context, err error) error {
	if err != nil {
		_ = c.control(ctx, "rollback") // a failure closes the connection
		return err
	}
	err = c.control(ctx, "commit")
	if errors.Is(err, driver.ErrBadConn) { // database/sql would repeat the statement
		return errors.New("the connection was closed before the commit was acknowledged")
	}
	return err
}

func (c *pooledConn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	tx, err := c.stdlibConn.BeginTx(ctx, opts)
	if err != nil {
		return nil, err
	}
	return tx, c.control(ctx, c.setPath)
}

func (*pooledConn) PrepareContext(context.Context, string) (driver.Stmt, error) {
	return nil, errors.New("prepared statements are not supported with the schema setting behind a pooler")
}

func (c *pooledConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if c.inTransaction() {
		return c.stdlibConn.ExecContext(ctx, query, args)
	}
	if beginStatement.MatchString(query) {
		return driver.ResultNoRows, c.control(ctx, query+";"+c.setPath)
	}
	if err := c.control(ctx, "begin;"+c.setPath); err != nil {
		return nil, err
	}
	result, err := c.stdlibConn.ExecContext(ctx, query, args)
	return result, c.finish(ctx, err)
}

func (c *pooledConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if c.inTransaction() {
		return c.stdlibConn.QueryContext(ctx, query, args)
	}
	if err := c.control(ctx, "begin;"+c.setPath); err != nil {
		return nil, err
	}
	rows, err := c.stdlibConn.QueryContext(ctx, query, args)
	if err != nil {
		return nil, c.finish(ctx, err)
	}
	return &pooledRows{Rows: rows, finish: func(err error) error { return c.finish(ctx, err) }}, nil
}

// pooledRows ends the transaction of a query after its last row.
type pooledRows struct {
	driver.Rows
	finish func(error) error // nil after Close
}

// Next commits before it reports the end, because database/sql discards the error of an implicit Close.
func (r *pooledRows) Next(dest []driver.Value) error {
	err := r.Rows.Next(dest)
	if errors.Is(err, io.EOF) {
		if closeErr := r.Close(); closeErr != nil {
			return closeErr
		}
	}
	return err
}

func (r *pooledRows) Close() error {
	finish := r.finish
	if r.finish = nil; finish == nil {
		return nil
	}
	return finish(r.Rows.Close())
}
