package shop

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/examples/gorm-sqlc/queries"
	"github.com/outrider-dev/outrider/outriderpgx"
)

//go:generate sqlc generate

// PlaceWithSQLC commits an order and its event together.
func PlaceWithSQLC(ctx context.Context, pool *pgxpool.Pool, outbox *outrider.Outbox, customer string) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		order, err := queries.New(tx).CreateOrder(ctx, customer)
		if err != nil {
			return err
		}
		return enqueuePlaced(ctx, outbox, outriderpgx.Tx(tx), Order(order))
	})
}
