package tasks

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// minPart is the least number of outcomes in each half of a claim that is split.
const minPart = 32

// Take implements store.Tasks.
//
// A worker with short handlers spends most of its time waiting for its claim, in which one process of the database updates two
// rows for each task. A large claim is therefore split into two concurrent transactions, each with half of the outcomes and
// of the slots. The first has all types, and the second has those with a backlog.
func (c *claimer) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	p.Size = max(p.Size, 1)
	half := min(len(p.Outcomes), p.Size) / 2
	if half < minPart || c.o.Kind() == outrider.SQLite {
		return c.take(ctx, p)
	}
	busy := c.splittable(p, p.Size-half)
	if len(busy) == 0 {
		return c.take(ctx, p)
	}
	first, second := split(p, busy, half)
	var more []store.TakeResult
	var secondErr error
	var running sync.WaitGroup
	running.Go(func() { more, secondErr = c.take(ctx, second) })
	results, err := c.take(ctx, first)
	running.Wait()
	if err != nil {
		results = make([]store.TakeResult, len(p.Types))
	}
	for i, result := range more {
		all := &results[busy[i]]
		all.Tasks = append(all.Tasks, result.Tasks...)
		all.Wait = cmp.Or(all.Wait, result.Wait)
	}
	return results, errors.Join(err, secondErr)
}

// splittable returns the indexes of the types with a backlog, or nil if one of them must be claimed in one transaction.
// That is so with a shared limit, which one claim at a time can lock, and if the worker needs the tasks in order,
// because either transaction can lock the first ones.
func (c *claimer) splittable(p store.TakeParams, firstSize int) (busy []int) {
	for i, one := range p.Types {
		if !c.history.get(one.Type).busy {
			continue
		}
		singly := p.Singly != nil && p.Singly(one.Type)
		small := cmp.Or(one.Size, p.Size) < 2 || cmp.Or(one.Room, p.Size) <= firstSize
		if !one.AnyOrder || hasSharedLimits(one) || one.Pace.Every > 0 || singly || small {
			return nil
		}
		busy = append(busy, i)
	}
	return busy
}

// split divides a claim. The tasks of the second part count as following those of the first, which alone can recover a task.
func split(p store.TakeParams, busy []int, half int) (first, second store.TakeParams) {
	first, second = p, p
	first.Size, first.Outcomes = p.Size-half, p.Outcomes[half:]
	first.Types = slices.Clone(p.Types)
	second.Size, second.Outcomes = half, p.Outcomes[:half]
	second.Types = nil
	second.NoRecovery = true
	var admitting sync.Mutex
	for i := range first.Types {
		first.Types[i].Admit = admitAfter(0, &admitting, p.Types[i].Admit)
	}
	for _, i := range busy {
		one, size := p.Types[i], cmp.Or(p.Types[i].Size, p.Size)
		one.Size = min(size/2, half)
		one.Room = cmp.Or(one.Room, p.Size) - first.Size
		one.Admit = admitAfter(first.Size, &admitting, one.Admit)
		first.Types[i].Size = size - one.Size
		second.Types = append(second.Types, one)
	}
	return first, second
}

// admitAfter adapts store.TypeParams.Admit to a part of a claim that follows some tasks.
func admitAfter(tasks int, mu *sync.Mutex, admit func(int, *store.Task) bool) func(int, *store.Task) bool {
	if admit == nil {
		return nil
	}
	return func(index int, t *store.Task) bool {
		mu.Lock()
		defer mu.Unlock()
		return admit(tasks+index, t)
	}
}
