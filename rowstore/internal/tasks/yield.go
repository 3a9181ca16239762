package tasks

import (
	"errors"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxContendedYield is how long a lock on the groups of a type can delay lower types. Its holder can be frozen.
const maxContendedYield = time.Second

// yield returns errContended if a task of a higher type waits only for the rate that a claim is about to
// reserve. The order of a worker's claims cannot ensure that: the rate can become free between two of them.
func (c *claimer) yield(t *claimTx, higher []store.TakeParams) error {
	for _, p := range higher {
		switch waiting, err := c.couldClaim(t, p); {
		case errors.Is(err, errContended) && c.contention.age(p.Type) > maxContendedYield:
		case err != nil:
			return err
		case waiting:
			return errContended
		}
	}
	return nil
}

func (c *claimer) couldClaim(t *claimTx, p store.TakeParams) (bool, error) {
	allowed, ok := c.allowedTypes(t, p)
	if !ok {
		return false, nil
	}
	if start, err := c.rate.next(t.Tx, p.Rates); err != nil || start.wait() > 0 {
		return false, err
	}
	allowed.keepsTurn = true
	found, err := c.find(t, allowed, 1)
	return len(found.keys) > 0, err
}
