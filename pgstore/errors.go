package pgstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

// advice is what usually helps, by SQLSTATE or by its class, its first two
// characters. All that is told of PostgreSQL's errors is here, whether they come
// at the start or while a relay runs.
var advice = map[string]string{
	"08P01": adviceDirect,
	"26000": adviceDirect,
	"42P05": adviceDirect,

	"25006": "the server is read-only: if it is a standby, connect to the primary (with several hosts, set target_session_attrs=read-write); " +
		"otherwise turn off default_transaction_read_only; relays resume automatically when the server accepts writes",
	"28":    "authentication failed: check the user, the password and pg_hba.conf",
	"3D000": "the database does not exist: check its name in the DSN",
	"3F000": "the schema does not exist, or the role cannot use it: check the schema setting, the search_path and the role's USAGE privilege",
	"42501": "grant the missing privilege; docs/guides/privileges.md lists the grants for relays and operators",
	"42703": adviceSchema,
	"42704": "if the error names a parameter, check the query parameters of the DSN: the driver passes unknown parameters to the server",
	"42883": adviceSchema,
	"42P01": adviceSchema,

	"53":    "the server has insufficient resources: check its log; no events are lost, and relays resume automatically",
	"53100": "the server's disk is full: free some space; no events are lost, and relays resume automatically",
	"53200": "the server is out of memory: add memory, or lower work_mem and the number of connections; no events are lost, and relays resume automatically",
	"53300": "raise the CONNECTION LIMIT of the role or database that the error names, or else max_connections; or lower max_conns; " +
		"a command with --server needs no connection of its own",
	"53400": "a server configuration limit was exceeded: raise the limit named in the error; no events are lost, and relays resume automatically",
	"57P":   adviceReach,
	"58":    "the server reported a disk or file system error: check the server log and the kernel log",
	"XX001": adviceDamage,
	"XX002": adviceDamage,
}

const (
	adviceDirect = "if the DSN points to a pooler, check its log, remove the DSN parameters that it rejects, and set session_mode only for a pooler in session mode"
	adviceSchema = "the schema is missing or outdated: run `outrider migrate up`, or check the schema setting and the role's search_path"
	adviceReach  = "check the host, port and database in the DSN, and that the server is running"
	adviceSlow   = "the server did not respond in time: check its load (pg_stat_activity) and the network"
	adviceName   = "the host name cannot be resolved: check the name and the DNS settings"
	adviceDamage = "a table or index is corrupt: check the server's log and disk, then restore a backup or run reindex"
)

// Explain adds to an error of PostgreSQL's what usually helps, as a hint
// (outrider.Hint), unless it has one. The relay's store does so itself.
func Explain(err error) error {
	if err == nil || outrider.Hint(err) != "" {
		return err
	}
	function := failedFunction(err)
	if where := " in function " + function; function != "" && !strings.Contains(err.Error(), where) {
		err = fmt.Errorf("%w%s", err, where)
	}
	var pg *pgconn.PgError
	switch {
	case errors.As(err, new(*pgconn.ParseConfigError)):
		return ErrDSN // the client's words hold the DSN, and of a malformed one the password
	case errors.As(err, &pg) && pg.Code == "42501" && strings.Contains(pg.Message, "row-level security"):
		return outrider.WithHint(err, "row-level security would hide events from the relay: run alter role ROLE bypassrls, or disable it on the outbox tables")
	case errors.As(err, &pg) && pg.Code == "42501" && strings.HasPrefix(pg.Message, "permission denied for database "):
		return outrider.WithHint(err, "grant connect on "+strings.TrimPrefix(pg.Message, "permission denied for ")+" to ROLE")
	case errors.As(err, &pg) && pglogin.FromPooler(pg) && !isLoginRefusal(err, pg.Code):
		return outrider.WithHint(err, pglogin.HintPooler)
	case function != "" && errors.As(err, &pg) && strings.HasPrefix(pg.Code, "42") && pg.Code != "42501":
		return outrider.WithHint(err, "correct function "+function+", or remove the trigger that calls it")
	case errors.As(err, &pg):
		for n := len(pg.Code); n >= 2; n-- {
			if a := advice[pg.Code[:n]]; a != "" {
				return outrider.WithHint(err, a)
			}
		}
		return err
	case errors.As(err, new(*net.DNSError)):
		return outrider.WithHint(err, adviceName)
	case strings.Contains(err.Error(), "server refused TLS connection"):
		return outrider.WithHint(err, "the DSN's sslmode requires TLS, but the server does not support it: enable TLS on the server, or set sslmode=disable on a trusted network")
	case strings.Contains(err.Error(), "x509: "):
		return outrider.WithHint(err, "the server's certificate is not trusted: set sslrootcert to the file of its CA, and use a host name that the certificate has")
	case errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(*pgconn.ConnectError)):
		return outrider.WithHint(err, adviceSlow)
	case unreached(err):
		return outrider.WithHint(err, adviceReach)
	}
	return err
}

// outermostFunction matches the last line of an error's CONTEXT. Other lines can quote row data.
var outermostFunction = regexp.MustCompile(`(?:^|\n)PL/pgSQL function ([^\n(]+)\([^\n]*\) line \d+ [^\n"]*$`)

// failedFunction returns the name of the function, such as a trigger's, in which a statement failed, or "".
func failedFunction(err error) string {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		if match := outermostFunction.FindStringSubmatch(pg.Where); match != nil {
			return match[1] + "()"
		}
	}
	return ""
}

// isLoginRefusal reports whether a pooler's SQLSTATE has its usual meaning. Poolers report their other
// failures in the classes 58 and XX, by which the server means a damaged disk.
func isLoginRefusal(err error, code string) bool {
	return errors.As(err, new(*pgconn.ConnectError)) && !strings.HasPrefix(code, "58") && !strings.HasPrefix(code, "XX")
}

// unreached reports whether nobody answered, or not any more.
func unreached(err error) bool {
	return errors.As(err, new(*pgconn.ConnectError)) || errors.As(err, new(*net.OpError)) ||
		errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, dbserver.ErrChanged) || errors.Is(err, dbserver.ErrUnresponsive) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.DeadlineExceeded)
}

// ofSession reports whether an error may come from how a connection was set up,
// and stay with it when the cause is gone: a role's or database's search_path
// and default_transaction_read_only are read when a connection begins, and where
// it leads to is chosen then.
func ofSession(err error) bool {
	return isCode(err, "25006") || isCode(err, "42P01") || isCode(err, "3F000")
}

// connectError is one of making a connection.
func connectError(err error) error {
	if errors.As(err, new(*pgconn.ParseConfigError)) {
		return ErrDSN
	}
	return Explain(fmt.Errorf("pgstore: connect: %w", err))
}

func isCode(err error, code string) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == code
}
