package main

import (
	"context"
	"database/sql"
	"log/slog"
	"net/http"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/task"
)

type order struct {
	ID string `json:"id"`
}

var (
	orderPlaced  = event.Define[order]("order", "OrderPlaced")
	invoiceOrder = task.Define[order]("Invoice")
)

func orders(db *sql.DB, outbox *outrider.Outbox) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		err := inTransaction(ctx, db, func(tx *sql.Tx) error { return placeOrder(ctx, tx, outbox, order{r.PathValue("id")}) })
		if err != nil {
			slog.Error("cannot place the order", "error", err)
			http.Error(w, "cannot place the order", http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusCreated)
	}
}

// placeOrder stores an order together with its event and its task.
func placeOrder(ctx context.Context, tx *sql.Tx, outbox *outrider.Outbox, o order) error {
	if _, err := tx.ExecContext(ctx, `insert into orders (id) values ($1)`, o.ID); err != nil {
		return err
	}
	if err := orderPlaced.Add(ctx, outbox, tx, o.ID, o); err != nil {
		return err
	}
	return invoiceOrder.Add(ctx, outbox, tx, o)
}

// invoice completes its task in the transaction that records the invoice, so it takes effect once.
func invoice(db *sql.DB) func(context.Context, *task.Of[order]) error {
	return func(ctx context.Context, t *task.Of[order]) error {
		return inTransaction(ctx, db, func(tx *sql.Tx) error {
			if _, err := tx.ExecContext(ctx, `update orders set invoices = invoices + 1 where id = $1`, t.Args.ID); err != nil {
				return err
			}
			return task.Complete(ctx, tx)
		})
	}
}

func inTransaction(ctx context.Context, db *sql.DB, work func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}
