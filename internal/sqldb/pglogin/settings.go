package pglogin

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"weak"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// Settings are run-time parameters that apply to every statement of a connection.
//
// A direct connection sets them for its session. Behind a pooler, other clients would inherit
// them, so the connection sets them in each transaction and keeps no state on the server.
type Settings struct {
	// Session has the statements that set the parameters for the session.
	Session string
	// Local sets them for one transaction. Each element is one statement.
	Local []string
	// ReadCommitted is true if Session makes READ COMMITTED the default isolation level.
	ReadCommitted bool
	// Mode selects between Session and Local.
	Mode Mode
}

// Mode determines whether connections keep state in their sessions.
type Mode int

const (
	// ModeDetect makes each connection use ModeTransaction if it leads to a pooler, and otherwise ModeSession.
	ModeDetect Mode = iota
	// ModeSession requires that each connection has its own server process.
	ModeSession
	// ModeTransaction keeps no state, even on a direct connection.
	ModeTransaction
	// ModeProbe makes a pool call ProbeMode before its first connection.
	ModeProbe
)

// Apply makes the connections of c use the settings.
func (s Settings) Apply(c *pgx.ConnConfig) {
	if s.Mode != ModeSession {
		c.BuildFrontend = buildFrontend
	}
	c.AfterConnect = s.afterConnect
}

// unclaimed passes each transport from buildFrontend to afterConnect, which share only the frontend.
var unclaimed sync.Map // weak.Pointer[pgproto3.Frontend] to *transport

func buildFrontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	t := &transport{r: r, w: w}
	frontend := pgproto3.NewFrontend(t, t)
	key := weak.Make(frontend)
	unclaimed.Store(key, t)
	runtime.AddCleanup(frontend, func(key weak.Pointer[pgproto3.Frontend]) { unclaimed.Delete(key) }, key) // after a failed login
	return frontend
}

func (s Settings) afterConnect(ctx context.Context, conn *pgconn.PgConn) error {
	switch t, err := startTransport(ctx, conn, s.Mode); {
	case err != nil:
		return err
	case t != nil:
		t.use(s)
		return nil
	}
	return conn.Exec(ctx, s.Session).Close()
}

// startTransport starts the transport of a new connection, or returns nil if it can keep state in its session.
func startTransport(ctx context.Context, conn *pgconn.PgConn, mode Mode) (t *transport, _ error) {
	if mode == ModeSession {
		return t, nil
	}
	found, _ := unclaimed.LoadAndDelete(weak.Make(conn.Frontend()))
	t, ok := found.(*transport)
	if !ok {
		return nil, errors.New("the connection does not support the detection of a pooler")
	}
	server, pooled, err := Detect(ctx, conn)
	if err != nil || !pooled && mode != ModeTransaction {
		return nil, err
	}
	t.start(server)
	conn.CustomData()[pooledKey] = true
	return t, nil
}

// serverIdentity differs after a restart, on another server and in another database.
const serverIdentity = `pg_catalog.concat(extract(epoch from pg_catalog.pg_postmaster_start_time()), ' ',
	(select oid from pg_catalog.pg_database where datname = pg_catalog.current_database()))`

// Detect reports whether conn leads to a pooler, and returns the identity of the server. A pooler
// announces a process ID of its own, because it has to route cancel requests. It does so in every
// mode, so the result does not depend on its load, and an error is always on the safe side.
func Detect(ctx context.Context, conn *pgconn.PgConn) (server string, pooled bool, err error) {
	row, err := queryRow(ctx, conn, `pg_catalog.pg_backend_pid()`, serverIdentity)
	if err != nil {
		return "", false, err
	}
	return row[1], row[0] != strconv.FormatUint(uint64(conn.PID()), 10), nil
}

// queryRow returns the values of some expressions.
func queryRow(ctx context.Context, conn *pgconn.PgConn, expressions ...string) (row []string, _ error) {
	results, err := conn.Exec(ctx, `select `+strings.Join(expressions, `, `)).ReadAll()
	if err != nil {
		return nil, err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) != len(expressions) {
		return nil, errors.New("the server did not identify itself")
	}
	for _, value := range results[0].Rows[0] {
		row = append(row, string(value))
	}
	return row, nil
}

const pooledKey = "outrider.pooled"

// Pooled reports whether conn applies its Settings to each transaction. Its caller must then
// leave no state in the session. pgschema.Pooled is the same condition in SQL.
func Pooled(conn *pgconn.PgConn) bool { return conn.CustomData()[pooledKey] != nil }

// OpenSchema is like OpenDB, but schema is the only one in the search path of every statement.
// The empty schema keeps the default search path.
func (l *Login) OpenSchema(c pgx.ConnConfig, schema string) *sql.DB {
	if schema != "" {
		Settings{Session: "set search_path = " + pgschema.Quote(schema), Local: []string{pgschema.SetLocal(schema)}}.Apply(&c)
	}
	return l.OpenDB(c)
}

// Plain returns the settings for operations: the limit on idle transactions, and a schema as in OpenSchema.
func Plain(schema string) Settings {
	limit := fmt.Sprintf("idle_in_transaction_session_timeout = '%.0fs'", connpool.AbandonedAfter.Seconds())
	s := Settings{Session: "set " + limit, Local: []string{"set local " + limit}}
	if schema != "" {
		s.Session += "; set search_path = " + pgschema.Quote(schema)
		s.Local = append(s.Local, pgschema.SetLocal(schema))
	}
	return s
}

var errServerChanged = outrider.WithHint(errors.New("the server behind the pooler was restarted or replaced"),
	"relays reconnect and check the server automatically; the pooler must send all transactions to the primary")
