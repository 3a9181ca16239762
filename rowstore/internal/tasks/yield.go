package tasks

import (
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxContendedYield is how long a lock on a limit of a type can delay lower types. Its holder can be frozen.
const maxContendedYield = time.Second

// yield removes from a claim's starts those that a waiting task of a higher type could use, or that would delay it. It returns
// errContended if none remains. The order of a worker's claims cannot ensure that: a limit can become free between two of them.
func (c *claimer) yield(t *claimTx, lower store.TakeParams, starts []int64) ([]int64, error) {
	var overlap int64 // how long before a start another one still delays it
	if len(lower.Rates) > 0 && lower.Rates[0].Name != lower.Type {
		overlap = max(0, lower.Rates[0].Every.Microseconds()-1)
	}
	for _, p := range lower.YieldTo {
		switch usable, err := c.firstUsable(t, p, starts, overlap); {
		case errors.Is(err, errContended) && c.contention.age(p.Type) > maxContendedYield:
		case err != nil:
			return nil, err
		case usable == 0:
			return nil, errContended
		default:
			starts = starts[:usable]
		}
	}
	return starts, nil
}

// firstUsable returns the index of the first start that a task of another type needs, or len(starts).
func (c *claimer) firstUsable(t *claimTx, p store.TakeParams, starts []int64, overlap int64) (int, error) {
	allowed, ok := c.allowedTypes(t, p)
	if !ok {
		return len(starts), nil
	}
	own, err := c.shared.lock(t, p)
	if err == nil && len(own.all) > 0 {
		err = t.receive()
	}
	if err == nil {
		err = own.narrow(t, 1)
	}
	if err != nil || own.tasks == 0 {
		return len(starts), err
	}
	earliest := max(own.calendar.next, own.calendar.typeNext)
	if earliest <= own.calendar.now {
		earliest = 0 // like the starts of a claim without a rate
	}
	if first, _ := slices.BinarySearch(starts, earliest-overlap); first == len(starts) {
		return first, nil
	}
	found, err := c.find(t, own.restrict(allowed), 1)
	if len(found.keys) == 0 {
		earliest = max(earliest, own.groups.rate.firstDue())
	}
	first, _ := slices.BinarySearch(starts, earliest-overlap)
	return first, err
}
