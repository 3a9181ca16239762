// Package readahead lets the producer of a sequence run ahead of its consumer.
package readahead

import (
	"context"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

const (
	batchItems  = 250
	batchBytes  = 1 << 20
	queueLength = 8 // batches
	queueBytes  = queueLength * batchBytes
)

type batch[T any] struct {
	items []T
	bytes int64 // at most queueBytes, so that a larger item is queued alone
}

// Run calls produce in another goroutine, and passes the items that it yields to consume,
// in order. The producer must not change an item after yielding it. size returns the
// approximate bytes of an item; about 8 MiB, or one larger item, are queued.
//
// An error on either side stops both, and can leave items unconsumed. Run returns after
// produce has. It prefers the consumer's error.
func Run[T any](ctx context.Context, produce func(ctx context.Context, yield func(T) error) error, size func(T) int, consume func(T) error) error {
	ctx, cancel := context.WithCancel(ctx)
	queue, space := make(chan batch[T], queueLength), semaphore.NewWeighted(queueBytes)
	var producer errgroup.Group
	producer.Go(func() error {
		defer close(queue)
		var next batch[T]
		flush := func() error {
			if err := space.Acquire(ctx, next.bytes); err != nil {
				return err
			}
			select {
			case queue <- next:
				next = batch[T]{items: make([]T, 0, len(next.items))}
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		err := produce(ctx, func(item T) error {
			next.items, next.bytes = append(next.items, item), min(next.bytes+int64(size(item)), queueBytes)
			if len(next.items) < batchItems && next.bytes < batchBytes {
				return nil
			}
			return flush()
		})
		if err != nil {
			return err
		}
		return flush()
	})
	defer producer.Wait() //nolint:errcheck // reported below, unless the consumer failed
	defer cancel()
	for b := range queue {
		for _, item := range b.items {
			if err := consume(item); err != nil {
				return err
			}
		}
		space.Release(b.bytes)
	}
	return producer.Wait()
}
