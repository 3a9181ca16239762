package mystore

import (
	"context"
	"database/sql"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/mylogin"
)

// ParseDSN converts a URL such as mysql://user:password@host:3306/database, or
// mariadb://, to a driver configuration. It accepts the driver's parameters, such as
// tls=true, session variables, and these:
//
//   - socket: the path of a Unix socket to use instead of host and port.
//   - ssl-mode: DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY, as in
//     MySQL's client. The default is PREFERRED, or DISABLED with socket. With any
//     parameter below, it is VERIFY_IDENTITY.
//   - ssl-ca: a PEM file with the CAs to trust instead of the system's. It raises
//     REQUIRED to VERIFY_CA.
//   - ssl-cert and ssl-key: PEM files with a client certificate and its key.
//   - ssl-server-name: the name to verify. Default: the URL's host.
//
// ParseDSN reads the files. It rejects contradictory TLS settings and well-known
// parameters of other clients. Its errors do not contain the password.
func ParseDSN(dsn string) (*mysql.Config, error) { return mylogin.ParseDSN(dsn) }

// OpenDB makes a pool of connections whose sessions are as the outbox needs them,
// whatever the server's defaults are: in UTC, strict, of READ COMMITTED, since the
// locks of gaps that MySQL else takes deadlock with inserts. It connects to nothing
// yet.
func OpenDB(dsn string) (*sql.DB, error) { return mylogin.OpenDB(dsn, nil, false) }

// Explain adds to an error of MySQL's what usually helps, as a hint
// (outrider.Hint), unless it has one. The relay's store does so itself.
func Explain(err error) error { return mylogin.Explain(err) }

// connect returns the connections of a store: those of the process's pool if ctx has one, or else its own.
func connect(ctx context.Context, cfg Config) (_ *sql.DB, err error) {
	pool := connpool.From(ctx)
	if pool == nil {
		if pool, err = mylogin.NewPool(cfg.DSN, cfg.DSNSource, connpool.Size{Limit: cfg.MaxConns}); err != nil {
			return nil, err
		}
	}
	return mylogin.OpenClient(pool, connpool.ClassOf(ctx, connpool.Delivery), cfg.DSN, true)
}
