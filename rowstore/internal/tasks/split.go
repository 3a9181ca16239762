package tasks

import (
	"cmp"
	"context"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// minSplit is the number of successes from which a claim is split.
const minSplit = 64

// Take implements store.Tasks.
//
// A worker with short handlers spends most of its time waiting for its claim, in which one process of the database updates two
// rows for each task. A large claim is therefore split into two concurrent transactions, each with half of the successes and
// of the slots. That is only possible without shared limits, which one claim at a time can lock, and only if all tasks start at
// once, because the halves can receive them in either order.
func (c *claimer) Take(ctx context.Context, p store.TakeParams) ([]*store.Task, store.TakeWait, error) {
	limited := len(p.Rates)+len(p.Concurrency)+p.GroupLimit > 0 || p.GroupEvery+p.Cost.Every+p.Pace.Every > 0
	if min(len(p.Successes), p.Size) < minSplit || limited || p.Admit != nil || p.Singly != nil && p.Singly(p.Type) || c.o.Kind() == outrider.SQLite {
		return c.take(ctx, p)
	}
	first, second, half := p, p, min(len(p.Successes), p.Size)/2
	first.Size, first.Successes = p.Size-half, p.Successes[half:]
	second.Size, second.Successes, second.NoRecovery = half, p.Successes[:half], true
	var more []*store.Task
	var secondErr error
	var both sync.WaitGroup
	both.Go(func() { more, _, secondErr = c.take(ctx, second) })
	tasks, wait, err := c.take(ctx, first)
	if both.Wait(); len(tasks)+len(more) > 0 {
		return append(tasks, more...), store.TakeWait{}, nil // the next claim reports an error that persists
	}
	return nil, wait, cmp.Or(err, secondErr)
}
