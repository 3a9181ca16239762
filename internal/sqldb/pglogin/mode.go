package pglogin

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ProbeMode returns the Mode for a process's connections. Without a pooler, each connection still
// checks for one, because the address can lead to a pooler later. ModeTransaction is permanent,
// because a relay then relies on keeping its leases until they expire.
func (l *Login) ProbeMode(ctx context.Context, c *pgx.ConnConfig) (Mode, error) {
	if pooled, err := l.hasPooler(ctx, c); err != nil || !pooled {
		return ModeDetect, err
	}
	switch shared, err := l.SharesProcesses(ctx, c); {
	case isFull(err), pgconn.Timeout(err) && ctx.Err() == nil:
		return ModeTransaction, nil // the pooler has no room for the test, and this mode is safe behind any
	case err != nil:
		return ModeDetect, err
	case shared:
		return ModeTransaction, nil
	}
	return ModeSession, nil
}

// hasPooler reports whether c leads to a pooler in any mode.
func (l *Login) hasPooler(ctx context.Context, c *pgx.ConnConfig) (bool, error) {
	conn, err := l.Connect(ctx, c)
	if err != nil {
		return false, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	_, pooled, err := Detect(ctx, conn.PgConn())
	return pooled, err
}

// SharesProcesses is false if two connections each keep a server process of their own. It changes no
// session state.
func (l *Login) SharesProcesses(ctx context.Context, c *pgx.ConnConfig) (bool, error) {
	var conns [2]*pgx.Conn
	for i := range conns {
		conn, err := l.Connect(ctx, c)
		if err != nil {
			return false, err
		}
		defer conn.Close(context.WithoutCancel(ctx))
		conns[i] = conn
	}
	// Alternating detects a pooler that reuses the most recent server connection.
	// Repeating detects one that rotates them. A busy pooler assigns them almost at random,
	// so the sequence is long enough that it does not pass by chance.
	var pids [2]int
	for _, i := range slices.Repeat([]int{0, 1, 1, 0, 0, 1, 0, 1}, 4) {
		var pid int
		if err := conns[i].QueryRow(ctx, `select pg_backend_pid()`, pgx.QueryExecModeExec).Scan(&pid); err != nil {
			return false, err
		}
		if pid == pids[1-i] || pids[i] != 0 && pid != pids[i] {
			return true, nil
		}
		pids[i] = pid
	}
	return false, nil
}
