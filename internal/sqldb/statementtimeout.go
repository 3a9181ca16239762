package sqldb

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider"
)

// statementTimeout is the statement_timeout of the stores' PostgreSQL sessions.
const statementTimeout = time.Minute

// LiftStatementTimeout removes PostgreSQL's limit from the rest of a transaction.
const LiftStatementTimeout = `set local statement_timeout = 0`

// OutlastsStatementTimeout reports whether PostgreSQL would cancel a statement before the deadline of ctx.
func OutlastsStatementTimeout(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) > statementTimeout
}

// RunUntilDeadline lets the transaction's statements use all the time of its context. A relay doubles
// that time after each timeout, so a fixed limit on the server would make a slow commit fail forever.
func (t *Tx) RunUntilDeadline() error {
	if t.Kind() != outrider.Postgres || !OutlastsStatementTimeout(t.Ctx) {
		return nil
	}
	_, err := t.Exec(LiftStatementTimeout)
	return err
}
