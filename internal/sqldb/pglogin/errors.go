package pglogin

import (
	"cmp"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	codeReadOnly           = "25006"
	codeTooManyConnections = "53300"
)

// HintPooler is the hint for an error that a pooler has generated.
const HintPooler = "check the pooler's log, its pool size and its connection to the server; it must use transaction mode or session mode"

// FromPooler reports whether a pooler has generated a message. Poolers use any SQLSTATE, but only
// the server names the routine that raised an error.
func FromPooler(e *pgconn.PgError) bool { return e.Severity != "" && e.Routine == "" }

// isFull reports whether a login can have failed because of a limit on connections. Poolers have no
// common SQLSTATE for that, so each of their errors counts, except those about authorization (class 28).
func isFull(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (e.Code == codeTooManyConnections || FromPooler(e) && !strings.HasPrefix(e.Code, "28"))
}

// Refused reports whether err proves that the server has rolled back the transaction. A pooler's
// error, the end of the session and a cancellation can also follow a commit.
func Refused(err error) bool {
	var e *pgconn.PgError
	return errors.As(err, &e) && !FromPooler(e) && cmp.Or(e.SeverityUnlocalized, e.Severity) == "ERROR" &&
		!strings.HasPrefix(e.Code, "57") && !strings.HasPrefix(e.Code, "08")
}
