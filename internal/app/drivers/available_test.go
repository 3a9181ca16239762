package drivers

import (
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

func TestOnlyKnownRefusalsAreNoOutage(t *testing.T) {
	const cached = "server login has been failing, cached error: "
	pooler := func(code, message string) error {
		return &pgconn.PgError{Severity: "FATAL", Code: code, Message: message}
	}
	for err, outage := range map[error]bool{
		pooler("08P01", cached+"connect timeout (server_login_retry)"):                          true,
		pooler("08P01", cached+"server DNS lookup failed"):                                      true,
		pooler("08P01", cached+"the database system is in recovery mode"):                       true,
		pooler("XX000", "Max client connections reached"):                                       true,
		pooler("XX000", "Couldn't connect to compute node"):                                     true,
		pooler("08P01", cached+`password authentication failed for user "shop"`):                false,
		pooler("08P01", "no such database: shop"):                                               false,
		pooler("XX000", "Tenant or user not found"):                                             false,
		&pgconn.PgError{Severity: "FATAL", Code: "57P03", Routine: "ProcessStartupPacket"}:      true,
		&pgconn.PgError{Severity: "FATAL", Code: "42704", Routine: "set_config_with_handle"}:    false,
		&mysql.MySQLError{Number: 3032, Message: "The server is currently in offline mode"}:     true,
		&mysql.MySQLError{Number: 1226, Message: "User has exceeded the max_user_connections"}:  true,
		&mysql.MySQLError{Number: 9501, Message: "Timed-out waiting to acquire the connection"}: true,
		&mysql.MySQLError{Number: 1045, Message: "Access denied"}:                               false,
	} {
		if isUnavailable(err) != outage {
			t.Errorf("%v: an outage is %t", err, !outage)
		}
	}
}
