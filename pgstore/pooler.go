package pgstore

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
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
	_, mode, err := openPool(ctx, Config{DSN: dsn})
	return mode == pglogin.ModeTransaction, err
}

// pooledSessionSQL detects what would have broken a direct connection: a crash of the server, or
// the return to an earlier state. It also finds a row that maintenance deleted after it had expired.
// It is part of memberStateSQL.
const pooledSessionSQL = `
	select exists (select from outbox_server where run = $6) and pg_snapshot_xmax(pg_current_snapshot()) >= $7::xid8
	   and exists (select from outbox_relays where lock = $3)`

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

// randomLock returns a key for an advisory lock that no other relay has.
func randomLock() int64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails: see crypto/rand
	return int64(binary.BigEndian.Uint64(b[:]) >> 1)
}
