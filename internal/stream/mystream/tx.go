package mystream

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/stream/logstore"
	"github.com/outrider-dev/outrider/store"
)

// tx implements logstore.Tx. It sends queued statements, including BEGIN and COMMIT, only when it
// needs a result. A transaction that needs none takes one round trip, so a relay that freezes or
// loses its network cannot keep the lock on a lease.
type tx struct {
	ctx  context.Context
	db   *sqldb.DB
	conn *sql.Conn
	send func(ctx context.Context, conn *sql.Conn, statements []string, args []any) ([]int64, error)

	begun      bool // BEGIN may have reached the server
	committing bool // COMMIT may have reached the server
	statements []string
	args       []any
	size       int   // of the queue, in bytes before escaping
	err        error // of a flush; it ends the transaction
}

// assertOneRow fails unless the previous statement matched one row, because the sum then overflows.
// The server skips the remaining statements. A subquery that returns two rows costs twice as much.
const assertOneRow = `set @outrider_assertion = 9223372036854775807 + (row_count() <> 1)`

// assertionFailed recognizes the error of assertOneRow, which quotes the expression.
func assertionFailed(err error) bool {
	return strings.HasPrefix(err.Error(), "Error 1690") && strings.Contains(err.Error(), "row_count()")
}

// maxQueueSize keeps a packet below 1 MiB even if every byte needs an escape.
const maxQueueSize = 400 << 10

// run calls f and commits.
func (t *tx) run(f func(logstore.Tx) error) error {
	err := f(t)
	if err == nil {
		err = t.commit()
	}
	if err == nil {
		return nil
	}
	refused := errors.Is(err, store.ErrFenced) || t.db.IsServerError(err)
	if t.begun || t.committing {
		if _, rollbackErr := t.conn.ExecContext(t.ctx, `rollback`); rollbackErr != nil {
			sqldb.DiscardConn(t.conn)
			refused = false // a server that shuts down can report an error after a commit
		}
	}
	if t.committing && !refused {
		return fmt.Errorf("%w: %w", storekit.ErrAmbiguous, t.db.Explain(err))
	}
	return err
}

func (t *tx) commit() error {
	if err := errors.Join(t.err, t.ctx.Err()); err != nil {
		return err
	}
	t.committing = true
	required := len(t.statements) == 2 && t.statements[1] == assertOneRow
	if t.begun || len(t.statements) != 1 && !required {
		t.statements = append(t.statements, `commit`)
		_, err := t.flush()
		return err
	}
	matched, err := t.send(t.ctx, t.conn, t.statements[:1], t.args) // one statement commits by itself
	if err == nil && required && matched[0] != 1 {
		return store.ErrFenced
	}
	return err
}

// flush opens the transaction and sends the queue. It returns the rows that the last statement matched.
func (t *tx) flush() (matched int64, err error) {
	if !t.begun {
		t.begun, t.statements = true, slices.Insert(t.statements, 0, `begin`)
	}
	if t.err != nil || len(t.statements) == 0 {
		return 0, t.err
	}
	all, err := t.send(t.ctx, t.conn, t.statements, t.args)
	t.statements, t.args, t.size = nil, nil, 0
	switch {
	case err == nil:
		return all[len(all)-1], nil
	case t.db.IsServerError(err) && assertionFailed(err):
		err = store.ErrFenced
	}
	t.err = err
	return 0, err
}

func (t *tx) Queue(query string, args ...any) error {
	size := len(query)
	for _, arg := range args {
		text, _ := arg.(string)
		size += len(text) + 20
	}
	if t.size > 0 && t.size+size > maxQueueSize {
		if _, err := t.flush(); err != nil {
			return err
		}
	}
	t.statements, t.args, t.size = append(t.statements, t.db.CurrentHints(query)), append(t.args, args...), t.size+size
	return t.err
}

func (t *tx) Require(query string, args ...any) error {
	err := t.Queue(query, args...)
	t.statements = append(t.statements, assertOneRow)
	return err
}

func (t *tx) Exec(query string, args ...any) (int64, error) {
	if err := t.Queue(query, args...); err != nil {
		return 0, err
	}
	return t.flush()
}

func (t *tx) Row(dest []any, query string, args ...any) error {
	if _, err := t.flush(); err != nil {
		return err
	}
	return t.conn.QueryRowContext(t.ctx, t.db.CurrentHints(query), args...).Scan(dest...)
}

func (t *tx) Rows(scan func(*sql.Rows) error, query string, args ...any) error {
	if _, err := t.flush(); err != nil {
		return err
	}
	return sqldb.Query(t.ctx, t.conn, scan, t.db.CurrentHints(query), args...)
}

func (t *tx) Now() (now int64, err error) {
	err = t.Row([]any{&now}, `select `+sqldb.MySQLNow)
	return now, err
}

func (t *tx) Conn() *sql.Conn {
	if _, err := t.flush(); err != nil {
		sqldb.DiscardConn(t.conn) // the caller's statements must not commit by themselves
	}
	return t.conn
}
