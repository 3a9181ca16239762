package drivers

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

// CheckAvailable connects to a source's server, and returns an error if it is unreachable, starting, stopping or full.
// It ignores the errors that waiting does not fix, such as a wrong password.
func CheckAvailable(ctx context.Context, s config.Source) error {
	if s.SQLite != nil {
		return nil
	}
	db, _, err := OpenMigrationDB(withoutSchema(s))
	if err != nil {
		return nil // opening does not connect, so a setting is invalid
	}
	defer db.Close()
	err = db.PingContext(ctx)
	if err == nil || ctx.Err() == nil && !isUnavailable(err) {
		return nil
	}
	return Explain(err)
}

// mysqlUnavailable has the errors of a full server, of a Galera node that is not ready, of a
// shutdown, and of a proxy that cannot reach its server.
var mysqlUnavailable = []uint16{1040, 1203, 1047, 1053, 2002, 2003, 2006, 2013, 9001, 9002}

// poolerUnavailable matches messages, because PgBouncer has one SQLSTATE for an outage and a wrong password.
var poolerUnavailable = regexp.MustCompile(`server down|try again later|cannot connect|connect failed|conn crashed|wait_timeout|no more connections|starting up|shutting down`)

// isUnavailable examines the server's response first. An error can also include the failures
// of other addresses, as for localhost if nothing listens on IPv6.
func isUnavailable(err error) bool {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return strings.HasPrefix(e.Code, "57P") || e.Code == "53300" || pglogin.FromPooler(e) && poolerUnavailable.MatchString(e.Message)
	}
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return slices.Contains(mysqlUnavailable, e.Number)
	}
	if tlsRefusal.MatchString(err.Error()) {
		return false
	}
	return IsUnreachable(err) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, driver.ErrBadConn)
}

var tlsRefusal = regexp.MustCompile(`server refused TLS|remote error: tls:|x509:`)
