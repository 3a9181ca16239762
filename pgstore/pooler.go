package pgstore

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

// ErrTransactionPooler is the result of CheckPooler if connections share server processes.
var ErrTransactionPooler = outrider.WithHint(errors.New("pgstore: the DSN points to a transaction pooler: connections share server processes"),
	hintOwnSession)

// hintOwnSession explains how to get the features that need a session.
const hintOwnSession = "connect directly to PostgreSQL or to a pooler in session mode, without transaction_mode (Config.TransactionMode)"

// neverDisconnected is the grace period that a relay behind a pooler records. Versions that
// know no poolers find its lock free, and wait this long unless its leases expire.
const neverDisconnected = 100 * 365 * 24 * time.Hour

// DetectPooler reports whether dsn leads to a transaction pooler. Unlike CheckPooler, it needs
// only one connection if there is no pooler.
func DetectPooler(ctx context.Context, dsn string) (bool, error) {
	mode, err := detectMode(ctx, Config{DSN: dsn}, pglogin.New(dsn, nil))
	return mode == pglogin.ModeTransaction, err
}

// detectMode returns the mode of a relay's connections. Without a pooler, each connection still
// checks for one, because the address can lead to a pooler later. ModeTransaction is permanent,
// because the relay then relies on keeping its leases until they expire.
func detectMode(ctx context.Context, cfg Config, login *pglogin.Login) (pglogin.Mode, error) {
	if cfg.TransactionMode {
		return pglogin.ModeTransaction, nil
	}
	if pooled, err := hasPooler(ctx, cfg.DSN, login); err != nil || !pooled {
		return pglogin.ModeDetect, err
	}
	switch err := checkPooler(ctx, cfg.DSN, login); {
	case errors.Is(err, ErrTransactionPooler):
		return pglogin.ModeTransaction, nil
	case err != nil:
		return pglogin.ModeDetect, err
	}
	return pglogin.ModeSession, nil
}

// hasPooler reports whether dsn leads to a pooler in any mode.
func hasPooler(ctx context.Context, dsn string, login *pglogin.Login) (bool, error) {
	c, err := parseDSN(dsn)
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
func (m *member) connected(ctx context.Context) bool {
	if m.conn == nil || m.conn.IsClosed() {
		return false
	}
	valid := pglogin.Reusable(m.conn)
	var err error
	if valid && pglogin.Pooled(m.conn.PgConn()) {
		err = m.conn.QueryRow(ctx, pooledSessionSQL, m.run, m.highestXID(), m.lock).Scan(&valid)
	}
	if valid && err == nil {
		return true
	}
	_ = m.conn.Close(ctx) // the new connection reports an error that persists
	return false
}

// identify returns the relay's number on a new lease connection, and the grace period to record.
// A direct connection takes the advisory lock with that number. A relay behind a pooler has a
// negative number instead. It keeps its previous one, if any, because leases that an ambiguous
// commit had moved to an unknown number would be unavailable until they expire.
func (m *member) identify(ctx context.Context, conn *pgx.Conn, previous int64) (lock int64, grace time.Duration, err error) {
	switch {
	case !pglogin.Pooled(conn.PgConn()):
		lock = randomLock()
		_, err = conn.Exec(ctx, `select pg_advisory_lock($1)`, lock)
		return lock, m.params.Grace, err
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
	// Repeating detects one that rotates them. A busy pooler assigns them almost at random,
	// so the sequence is long enough that it does not pass by chance.
	var pids [2]int
	for _, i := range slices.Repeat([]int{0, 1, 1, 0, 0, 1, 0, 1}, 4) {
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

// randomLock returns a key for an advisory lock that no other relay has.
func randomLock() int64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails: see crypto/rand
	return int64(binary.BigEndian.Uint64(b[:]) >> 1)
}
