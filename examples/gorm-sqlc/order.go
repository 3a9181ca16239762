// Package shop enqueues an event in a GORM transaction and in a sqlc transaction.
package shop

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/outrider-dev/outrider"
)

// Order is a row of the table orders.
type Order struct {
	ID       int64  `json:"id"`
	Customer string `json:"customer"`
}

func enqueuePlaced(ctx context.Context, outbox *outrider.Outbox, tx outrider.Execer, order Order) error {
	payload, err := json.Marshal(order)
	if err != nil {
		return err
	}
	return outbox.Add(ctx, tx, outrider.Event{
		AggregateType: "order", AggregateID: strconv.FormatInt(order.ID, 10), Type: "OrderPlaced", Payload: payload,
	})
}
