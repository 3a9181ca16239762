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

	"github.com/outrider-dev/outrider/internal/app/config"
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

// The following errors of a login need another setting, so waiting does not help. Any other error of a server
// or a pooler counts as an outage, because poolers add and reword their messages with each release.
var (
	// mysqlRefusals concern the account, the database, TLS, and the parameters of the DSN.
	mysqlRefusals = []uint16{1044, 1045, 1130, 1227, 1251, 1524, 1698, 1820, 1862, 3118, 3955, 4151, 1049, 1102, 3159,
		1054, 1064, 1115, 1193, 1229, 1231, 1232, 1238, 1253, 1273, 1298}
	// postgresRefusals are the classes of SQLSTATE for authorization, the database, and invalid parameters.
	postgresRefusals = []string{"28", "3D", "0A", "22", "42"}
	// poolerRefusal matches messages, because PgBouncer has one SQLSTATE for an outage and a wrong password.
	poolerRefusal = regexp.MustCompile(`(?i)authentication failed|wrong password|login rejected|no such (user|database)|does not exist|` +
		`user not found|not permitted to log in|permission denied|pg_hba|unsupported startup parameter|(ssl|tls)[a-z ]* required`)
)

// isUnavailable examines the server's response first. An error can also include the failures
// of other addresses, as for localhost if nothing listens on IPv6.
func isUnavailable(err error) bool {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		refused := slices.ContainsFunc(postgresRefusals, func(class string) bool { return strings.HasPrefix(e.Code, class) })
		if pglogin.FromPooler(e) {
			return !refused && !poolerRefusal.MatchString(e.Message)
		}
		return !refused && e.Code != "55P02" && e.Code != "08P01" // a parameter that cannot be changed, or a protocol error
	}
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return !slices.Contains(mysqlRefusals, e.Number)
	}
	if tlsRefusal.MatchString(err.Error()) {
		return false
	}
	return IsUnreachable(err) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, driver.ErrBadConn)
}

var tlsRefusal = regexp.MustCompile(`server refused TLS|remote error: tls:|x509:`)
