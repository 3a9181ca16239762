package tasks

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// maxBatch is the most tasks that one transaction claims, renews or settles.
	maxBatch = 1000
	// linger is how long a batch waits for more requests, if it is much smaller than the last one.
	linger = 500 * time.Microsecond
)

// combiner merges concurrent requests into batches, and runs one batch at a time. The requests that
// arrive during a batch form the next one.
type combiner[T any] struct {
	run   func(context.Context, []T)
	limit int // of a batch; default: maxBatch

	mu       sync.Mutex
	queue    []*combined[T]
	running  bool
	previous int // the size of the last batch
}

type combined[T any] struct {
	ctx     context.Context
	request T
	done    chan struct{}
}

// do returns nil after a batch has included the request. If ctx ends first, a batch can still be using it.
func (c *combiner[T]) do(ctx context.Context, request T) error {
	call := &combined[T]{ctx, request, make(chan struct{})}
	c.mu.Lock()
	if c.queue = append(c.queue, call); !c.running {
		c.running = true
		go c.drain()
	}
	c.mu.Unlock()
	select {
	case <-call.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *combiner[T]) drain() {
	for calls := c.next(); len(calls) > 0; calls = c.next() {
		c.runBatch(calls)
	}
}

func (c *combiner[T]) next() (calls []*combined[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) > 0 && len(c.queue) < c.previous/2 { // tasks that were claimed together often end together
		c.mu.Unlock()
		<-time.After(linger)
		c.mu.Lock()
	}
	c.queue = slices.DeleteFunc(c.queue, func(call *combined[T]) bool { return call.ctx.Err() != nil })
	n := min(len(c.queue), cmp.Or(c.limit, maxBatch))
	calls, c.queue, c.running = c.queue[:n], slices.Clone(c.queue[n:]), n > 0
	c.previous = cmp.Or(n, c.previous)
	return calls
}

// runBatch cancels the batch only when no caller waits for it.
func (c *combiner[T]) runBatch(calls []*combined[T]) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(calls[0].ctx))
	defer cancel()
	go func() {
		defer cancel()
		for _, call := range calls {
			select {
			case <-call.ctx.Done():
			case <-ctx.Done():
				return
			}
		}
	}()
	requests := make([]T, len(calls))
	for i, call := range calls {
		requests[i] = call.request
	}
	c.run(ctx, requests)
	for _, call := range calls {
		close(call.done)
	}
}
