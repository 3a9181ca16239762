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

// checkWrite checks the context and the transaction of a call that writes.
func (o *Outbox) checkWrite(ctx context.Context, tx Execer, call string) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("outrider: nothing was written: %w", err)
	}
	if isNil(tx) {
		return fmt.Errorf("outrider: the transaction passed to %s is nil", call)
	}
	if !o.config.RequireTransaction {
		return nil
	}
	if err := CheckTransaction(tx); err != nil {
		return fmt.Errorf("outrider: %s: %w", call, err)
	}
	return nil
}
