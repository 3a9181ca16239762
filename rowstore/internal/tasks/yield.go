package tasks

import (
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxContendedYield is how long a lock on a limit of a type can delay lower types. Its holder can be frozen.
const maxContendedYield = time.Second

// demand is when a higher type could start a task. A claim finds that out once for all of its types.
type demand struct {
	known    bool
	earliest int64 // 0 if it could start at once; never if it has no such task
	err      error
}

// yield removes from the starts of a type those that a waiting task of a higher type could use, or that would delay it. It returns
// errYields if none remains. The order of a worker's claims cannot ensure that: a limit can become free between two of them.
func (r *claimRun) yield(lower store.TypeParams, starts []int64) ([]int64, error) {
	var overlap int64 // how long before a start another one still delays it
	if len(lower.Rates) > 0 && lower.Rates[0].Name != lower.Type {
		overlap = max(0, lower.Rates[0].Every.Microseconds()-1)
	}
	demands, err := r.demands(lower.YieldTo)
	if err != nil {
		return nil, err
	}
	for i, d := range demands {
		usable, _ := slices.BinarySearch(starts, d.earliest-overlap)
		switch {
		case d.err != nil && r.contention.age(lower.YieldTo[i].Type) > maxContendedYield:
		case d.err != nil:
			return nil, d.err
		case usable == 0:
			return nil, errYields
		default:
			starts = starts[:usable]
		}
	}
	return starts, nil
}

// demands returns one for each of some types. Its err is nil or errContended.
func (r *claimRun) demands(higher []store.TypeParams) ([]*demand, error) {
	type key struct {
		taskType string
		charged  bool // a type omits the cost if the lower one shares it
	}
	demands := make([]*demand, len(higher))
	err := r.t.together(len(higher), func(i int) error {
		d := sharedIn(r.t, key{higher[i].Type, higher[i].Cost.Every > 0}, func() *demand { return &demand{} })
		demands[i] = d
		if !d.known {
			d.known = true
			d.earliest, d.err = r.earliestStart(higher[i])
		}
		if errors.Is(d.err, errContended) {
			return nil
		}
		return d.err
	})
	return demands, err
}

// earliestStart returns demand.earliest.
func (r *claimRun) earliestStart(p store.TypeParams) (int64, error) {
	t := r.t
	allowed, ok := r.allowedTypes(t, store.TakeParams{}, p)
	if !ok {
		return never, nil
	}
	own := r.shared.lock(t, p)
	if err := own.narrow(t, 1); err != nil || own.tasks == 0 {
		return never, err
	}
	earliest := max(own.calendar.next, own.calendar.typeNext)
	if earliest <= own.calendar.now {
		earliest = 0 // like the starts of a claim without a rate
	}
	found, err := r.find(t, own.restrict(allowed), 1)
	if len(found.keys) == 0 {
		earliest = max(earliest, own.groups.rate.firstDue())
	}
	return earliest, err
}
