package delivery

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// recoverRows makes the rows that are claimed under a lease available again. After a crash, they
// are sent in smaller batches, so that a message that crashes its relay is found in a few steps.
func (s *Service) recoverRows(t *state.Tx, lease int64, lanes store.LaneSet, crashed bool) error {
	o := s.o
	claims, err := o.Claims.OfLease(t, lease)
	if err != nil {
		return err
	}
	states := map[mapping.SortKey]*state.DeliveryState{}
	err = o.States.EachLive(t, func(x *state.DeliveryState) {
		if lanes.Has(x.Lane) {
			states[x.Key] = x
		}
	}, ``)
	if err != nil {
		return err
	}
	var changed []*state.DeliveryState
	sent, started := claims.Started, setOf(claims.Started)
	for _, x := range states {
		switch {
		case x.State != state.Publishing || started[x.Key]:
		case x.Slow:
			sent = append(sent, x.Key)
		default: // claimed for a retry, but not sent
			x.State = state.Waiting
			changed = append(changed, x)
		}
	}
	if err := s.table.release(t, lease, slices.Concat(sent, claims.Unstarted)); err != nil {
		return err
	}
	for chunk := range slices.Chunk(sent, mapping.MaxBatch) {
		rows, err := state.ReadOpen(t, o.Mapping, chunk)
		if err != nil {
			return err
		}
		for _, r := range rows {
			x := states[r.Key]
			if x == nil {
				x = state.NewState(r)
			}
			x.State, x.Slow, x.Redeliver = state.Pending, false, true
			x.SetBlocking(o.Spec, false)
			if crashed {
				x.RecoveryBatch = storekit.RecoveryBatchSize(len(sent))
				if claims.Alone && started[r.Key] {
					x.Starts++
				}
			}
			changed = append(changed, x)
		}
	}
	if err := o.States.Put(t, changed); err != nil {
		return err
	}
	return o.Claims.DeleteAll(t, lease)
}

func setOf(keys []mapping.SortKey) map[mapping.SortKey]bool {
	set := make(map[mapping.SortKey]bool, len(keys))
	for _, key := range keys {
		set[key] = true
	}
	return set
}
