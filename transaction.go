package outrider

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// ErrNoTransaction reports an Execer that commits each statement at once.
var ErrNoTransaction = errors.New("got a pool or an idle connection instead of a transaction")

// CheckTransaction returns an error that matches ErrNoTransaction if tx is known to write outside a
// transaction. It runs no statement. It recognizes a *sql.DB, a type that embeds one, GORM's pools,
// and the pools and idle connections of pgx. It accepts a *sql.Conn, whose state is hidden.
//
// The writes of an Outbox, the inbox's Once and task.Complete apply this check.
// A wrapper can decide for itself with the method Autocommits() bool.
func CheckTransaction(tx Execer) error {
	if isNil(tx) || !autocommits(tx) {
		return nil
	}
	return WithHint(ErrNoTransaction, "pass the transaction that writes your data; with GORM, that is tx.Statement.ConnPool, not tx.ConnPool")
}

func autocommits(tx Execer) bool {
	switch tx := tx.(type) {
	case interface{ Autocommits() bool }:
		return tx.Autocommits()
	case interface{ Commit() error }: // GORM's prepared transaction also has GetDBConn
		return false
	case interface{ GetDBConn() (*sql.DB, error) }: // GORM with PrepareStmt
		_, err := tx.GetDBConn()
		return err == nil
	case interface{ Stats() sql.DBStats }:
		return true
	}
	return false
}

// WithoutTransaction lets an Outbox write through a pool on purpose, for work that depends on no other write:
//
//	outbox.AddTasks(ctx, outrider.WithoutTransaction(db), task)
//
// Each call then commits at once, and no rollback of the caller undoes it. A call that needs several
// statements begins its own transaction if db is a *sql.DB, or a pool or idle connection of pgx.
func WithoutTransaction(db Execer) Execer {
	if isNil(db) {
		return nil
	}
	return withoutTransaction{unwrap(db)}
}

// withoutTransaction hides the methods by which CheckTransaction recognizes a pool.
type withoutTransaction struct{ Execer }

// unwrap undoes WithoutTransaction, because queries and transactions need the hidden methods.
func unwrap(tx Execer) Execer {
	if w, ok := tx.(withoutTransaction); ok {
		return w.Execer
	}
	return tx
}

// checkWrite checks the context and the transaction of a call that writes, and returns the Execer to write through.
func checkWrite(ctx context.Context, tx Execer, call string) (Execer, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("outrider: nothing was written: %w", err)
	}
	if isNil(tx) {
		return nil, fmt.Errorf("outrider: the transaction passed to %s is nil", call)
	}
	if err := CheckTransaction(tx); err != nil {
		return nil, fmt.Errorf("outrider: %s: %w", call, WithHint(err, Hint(err)+"; to commit at once, pass outrider.WithoutTransaction(db)"))
	}
	return unwrap(tx), nil
}
