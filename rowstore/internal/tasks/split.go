package tasks

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// A claim is split into at most maxParts, each with at least minPart successes.
const maxParts, minPart = 2, 32

// Take implements store.Tasks.
//
// A worker with short handlers spends most of its time waiting for its claim, in which one process of the database updates two
// rows for each task. A large claim is therefore split into concurrent transactions, each with a part of the successes and
// of the slots. That is only possible without shared limits, which one claim at a time can lock, and only if the worker accepts
// the tasks in any order, because any part can lock the first ones.
func (c *claimer) Take(ctx context.Context, p store.TakeParams) ([]*store.Task, store.TakeWait, error) {
	n := min(min(len(p.Successes), p.Size)/minPart, maxParts)
	limited := len(p.Rates)+len(p.Concurrency)+p.GroupLimit > 0 || p.GroupEvery+p.Cost.Every+p.Pace.Every > 0
	if n < 2 || !p.AnyOrder || limited || p.Singly != nil && p.Singly(p.Type) || c.o.Kind() == outrider.SQLite {
		return c.take(ctx, p)
	}
	size := min(len(p.Successes), p.Size) / n
	tasks, waits, errs := make([][]*store.Task, n), make([]store.TakeWait, n), make([]error, n)
	var parts sync.WaitGroup
	var admitting sync.Mutex
	for i := range n {
		part := p
		part.Size, part.Successes = p.Size-i*size, p.Successes[i*size:]
		if i < n-1 { // the last part has the rest, and only it recovers an expired claim
			part.Size, part.Successes, part.NoRecovery = size, part.Successes[:size], true
		}
		if p.Admit != nil {
			part.Admit = func(index int, t *store.Task) bool {
				admitting.Lock()
				defer admitting.Unlock()
				return p.Admit(i*size+index, t)
			}
		}
		parts.Go(func() { tasks[i], waits[i], errs[i] = c.take(ctx, part) })
	}
	parts.Wait()
	if all := slices.Concat(tasks...); len(all) > 0 {
		return all, store.TakeWait{}, nil // the next claim reports an error that persists
	}
	return nil, waits[n-1], errors.Join(errs...)
}
