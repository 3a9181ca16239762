package pgstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/pglogin"
)

// ErrTransactionPooler reports that the DSN of a relay or task worker leads to a
// transaction pooler. Only a store opened with Config.Inspect works through one.
var ErrTransactionPooler = outrider.WithHint(errors.New("pgstore: the DSN points to a transaction pooler: connections share server processes"),
	"relays and task workers need their own sessions: use a DSN that connects directly to PostgreSQL (applications and operator commands can keep using the pooler)")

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
