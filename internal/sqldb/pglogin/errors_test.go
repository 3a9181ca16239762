package pglogin_test

import (
	"context"
	"net"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
)

// replacingConn replaces the server's next response once reply is set, and then disconnects.
type replacingConn struct {
	net.Conn
	reply []byte
}

func (c *replacingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.reply == nil || err != nil {
		return n, err
	}
	return copy(p, c.reply), c.Close()
}

func TestErrorOfAPoolerLeavesACommitAmbiguous(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	for _, mode := range []pglogin.Mode{pglogin.ModeSession, pglogin.ModeTransaction} {
		for name, reply := range map[string]pgproto3.ErrorResponse{
			"PgBouncer": {Severity: "FATAL", Code: "08P01"},
			"PgCat":     {Severity: "FATAL", Code: "58000"},
			"Supavisor": {Severity: "FATAL", Code: "XX000"},
			"not fatal": {Severity: "ERROR", Code: "XX000"},
			"forwarded": {Severity: "FATAL", Code: "53200", Routine: "AllocSetAlloc"},
		} {
			cfg, err := pgx.ParseConfig(dsn)
			if err != nil {
				t.Fatal(err)
			}
			var socket replacingConn
			cfg.TLSConfig, cfg.DialFunc = nil, func(ctx context.Context, network, address string) (_ net.Conn, err error) {
				if socket.Conn != nil { // a request to cancel
					return nil, net.ErrClosed
				}
				socket.Conn, err = new(net.Dialer).DialContext(ctx, network, address)
				return &socket, err
			}
			pglogin.Settings{Mode: mode}.Apply(cfg)
			conn, err := pgx.ConnectConfig(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Exec(t.Context(), `select 1 / 0`); !pglogin.Refused(err) {
				t.Errorf("the server's own error is ambiguous: %v", err)
			}
			tx, err := conn.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			socket.reply, err = reply.Encode(nil)
			if err != nil {
				t.Fatal(err)
			}
			err = pgstore.Explain(tx.Commit(t.Context()))
			if err == nil || pglogin.Refused(err) || reply.Severity == "FATAL" && reply.Routine == "" && outrider.Hint(err) != pglogin.HintPooler {
				t.Errorf("%s in mode %d: error %v, refused %v, hint %q", name, mode, err, pglogin.Refused(err), outrider.Hint(err))
			}
			conn.Close(t.Context())
		}
	}
}
