package shop

import (
	"context"

	"gorm.io/gorm"

	"github.com/outrider-dev/outrider"
)

// PlaceWithGORM commits an order and its event together.
func PlaceWithGORM(ctx context.Context, db *gorm.DB, outbox *outrider.Outbox, customer string) error {
	return db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
		order := Order{Customer: customer}
		if err := tx.Create(&order).Error; err != nil {
			return err
		}
		// Statement.ConnPool is the transaction. tx.ConnPool and tx.DB() would write outside it.
		return enqueuePlaced(ctx, outbox, tx.Statement.ConnPool, order)
	})
}
