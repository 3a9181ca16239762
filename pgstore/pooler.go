package pgstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/pglogin"
)

// ErrTransactionPooler reports that connections share server processes, although
// Config.SessionMode is set or the caller of CheckPooler needs its own session.
var ErrTransactionPooler = outrider.WithHint(errors.New("pgstore: the DSN points to a transaction pooler: connections share server processes"),
	"remove session_mode (Config.SessionMode), or use a DSN that connects directly to PostgreSQL or to a pooler in session mode")

// hintOwnSession explains how to get the features that need a session.
const hintOwnSession = "connect directly to PostgreSQL, or use a pooler in session mode and set session_mode: true (Config.SessionMode)"

// neverDisconnected is the grace period that a relay behind a pooler records. Versions that
// know no poolers find its lock free, and wait this long unless its leases expire.
const neverDisconnected = 100 * 365 * 24 * time.Hour

// DetectPooler reports whether relays would connect to dsn through a pooler, in any mode.
func DetectPooler(ctx context.Context, dsn string) (bool, error) {
	return detectPooler(ctx, Config{DSN: dsn}, pglogin.New(dsn, nil))
}

// detectPooler reports whether the relays of cfg keep no session state. Each connection decides
// that for itself; this result is for reports. With SessionMode, it verifies that setting instead.
func detectPooler(ctx context.Context, cfg Config, login *pglogin.Login) (bool, error) {
	if cfg.SessionMode {
		return false, checkPooler(ctx, cfg.DSN, login)
	}
	c, err := parseDSN(cfg.DSN)
	if err != nil {
		return false, err
	}
	conn, err := login.Connect(ctx, c)
	if err != nil {
		return false, connectError(err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	_, pooled, err := pglogin.Detect(ctx, conn.PgConn())
	if err != nil {
		return false, connectError(err)
	}
	return pooled, nil
}

// pooledSessionSQL detects what would have broken a direct connection: a crash of the server, or
// the return to an earlier state. It also finds a row that maintenance deleted after it had expired.
const pooledSessionSQL = `
	select exists (select from outbox_server where run = $1) and pg_snapshot_xmax(pg_current_snapshot()) >= $2::xid8
	   and exists (select from outbox_relays where lock = $3)`

// connected reports whether the lease connection is usable. A pooler keeps it open while the server
// is down, so it is closed here if the relay has to join again. The caller holds connMu.
func (ses *session) connected(ctx context.Context) bool {
	if ses.conn == nil || ses.conn.IsClosed() {
		return false
	}
	if !pglogin.Pooled(ses.conn.PgConn()) {
		return true
	}
	var valid bool
	if err := ses.conn.QueryRow(ctx, pooledSessionSQL, ses.run, ses.highestXID(), ses.lock).Scan(&valid); err == nil && valid {
		return true
	}
	_ = ses.conn.Close(ctx) // the new connection reports an error that persists
	return false
}

// identify returns the relay's number on a new lease connection, and the grace period to record.
// A direct connection takes the advisory lock with that number. A relay behind a pooler has a
// negative number instead. It keeps its previous one, if any, because leases that an ambiguous
// commit had moved to an unknown number would be unavailable until they expire.
func (ses *session) identify(ctx context.Context, conn *pgx.Conn, previous int64) (lock int64, grace time.Duration, err error) {
	switch {
	case !pglogin.Pooled(conn.PgConn()):
		lock = randomLock()
		_, err = conn.Exec(ctx, `select pg_advisory_lock($1)`, lock)
		return lock, ses.params.Grace, err
	case previous < 0:
		return previous, neverDisconnected, nil
	}
	return ^randomLock(), neverDisconnected, nil
}

// checkPooler fails unless two connections each keep a server process of their
// own. It changes no session state, and must run before anything that does.
func checkPooler(ctx context.Context, dsn string, login *pglogin.Login) error {
	cfg, err := parseDSN(dsn)
	if err != nil {
		return err
	}
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec
	var conns [2]*pgx.Conn
	for i := range conns {
		c, err := login.Connect(ctx, cfg)
		if err != nil {
			return connectError(err)
		}
		defer c.Close(context.WithoutCancel(ctx))
		conns[i] = c
	}
	// Alternating detects a pooler that reuses the most recent server connection.
	// Repeating detects one that rotates them.
	var pids [2]int
	for _, i := range []int{0, 1, 1, 0, 0, 1, 0, 1} {
		var pid int
		if err := conns[i].QueryRow(ctx, `select pg_backend_pid()`).Scan(&pid); err != nil {
			return fmt.Errorf("pgstore: %w", err)
		}
		if pid == pids[1-i] || pids[i] != 0 && pid != pids[i] {
			return ErrTransactionPooler
		}
		pids[i] = pid
	}
	return nil
}
