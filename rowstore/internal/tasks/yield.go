package tasks

import (
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxContendedYield is how long a lock on the groups of a type can delay lower types. Its holder can be frozen.
const maxContendedYield = time.Second

// yield removes from a claim's starts those that a waiting task of a higher type could use. It returns errContended if
// none remains. The order of a worker's claims cannot ensure that: the rate can become free between two of them.
func (c *claimer) yield(t *claimTx, higher []store.TakeParams, starts []int64) ([]int64, error) {
	for _, p := range higher {
		switch usable, err := c.firstUsable(t, p, starts); {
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

// firstUsable returns the index of the first start that a task of another type could use, or len(starts).
func (c *claimer) firstUsable(t *claimTx, p store.TakeParams, starts []int64) (int, error) {
	allowed, ok := c.allowedTypes(t, p)
	if !ok {
		return len(starts), nil
	}
	own, err := c.limits.lock(t, p)
	if err == nil && len(own.all) > 0 {
		err = t.receive()
	}
	if err == nil {
		err = own.narrow(t, 1)
	}
	if err != nil || own.tasks == 0 {
		return len(starts), err
	}
	var first int
	if earliest := max(own.calendar.next, own.calendar.typeNext); earliest > own.calendar.now {
		first, _ = slices.BinarySearch(starts, earliest)
	}
	if first == len(starts) {
		return first, nil
	}
	found, err := c.find(t, own.restrict(allowed), 1)
	if len(found.keys) == 0 {
		first = len(starts)
	}
	return first, err
}
