// Package shop enqueues an event in a GORM transaction and in a sqlc transaction.
package shop

import (
	"context"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
)

// Order is a row of the table orders.
type Order struct {
	ID       int64  `json:"id"`
	Customer string `json:"customer"`
}

var orderPlaced = event.Define[Order]("order", "OrderPlaced")

func enqueuePlaced(ctx context.Context, outbox *outrider.Outbox, tx outrider.Execer, order Order) error {
	return orderPlaced.Add(ctx, outbox, tx, strconv.FormatInt(order.ID, 10), order)
}
