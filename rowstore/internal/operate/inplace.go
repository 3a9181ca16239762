package operate

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// queueScanLimit is the number of rows that notOvertaking reads.
const queueScanLimit = 20_000

// retryInPlace schedules those of some rejected rows that block their key, and returns them. Such
// a row gets the claimed status instead of the pending one; see state.DeliveryState.InPlace.
func retryInPlace(t *state.Tx, o *state.Outbox, rejected []mapping.SortKey) ([]mapping.SortKey, error) {
	if len(rejected) == 0 || !o.MarksClaims() {
		return nil, nil
	}
	keys, err := lockForRetryInPlace(t, o, rejected)
	if err != nil {
		return nil, err
	}
	if err := o.Rows.Update(t, keys, o.Rows.Change().Status(store.InHand).ResetAttempts(), o.Where.Unfinished); err != nil {
		return nil, err
	}
	keys = t.Rejected.Others(keys)
	return keys, o.States.Update(t, keys, `state = ?, class = ?, attempts = 0, waited = 0, starts = 0, together = 0, due_at = `+t.Now(),
		state.Waiting, state.ClassUpdateRejected)
}

// lockForRetryInPlace returns those of some rows that can be retried in place. Only a relay
// claims such rows, so there are none unless a relay has held a lease of the table.
func lockForRetryInPlace(t *state.Tx, o *state.Outbox, keys []mapping.SortKey) ([]mapping.SortKey, error) {
	var leased int
	if err := t.Row([]any{&leased}, `select count(*) from {leases} where source = ? and writes > 0`, o.Source); err != nil || leased == 0 {
		return nil, err
	}
	in, args := o.States.In(keys)
	keys, err := state.ReadKeys(t, `select row_id from {exceptions} where source = ? and holds = 1 and state in (?, ?) and class <> ? and `+in+` order by row_id`+t.ForUpdate(),
		append([]any{o.Source, state.Failed, state.Waiting, state.ClassClaimRejected}, args...)...)
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	return notOvertaking(t, o.Mapping, keys)
}

// notOvertaking returns the rows that follow no queued row of their key. A WAITING row is sent
// before all queued rows, but in order with other rows that have failed or wait.
func notOvertaking(t *state.Tx, m *mapping.Mapping, keys []mapping.SortKey) (first []mapping.SortKey, err error) {
	unqueued, err := state.ReadKeys(t, `select row_id from {exceptions} where source = ? and live = 1 and state <> ? order by row_id`, m.Source, state.Pending)
	if err != nil {
		return nil, err
	}
	var now int64
	if err := t.Row([]any{&now}, `select `+t.Now()); err != nil {
		return nil, err
	}
	in, args := m.Keys.In(keys)
	queued := map[string]bool{}
	err = m.Records.Each(t, func(r *mapping.Row) {
		if _, found := slices.BinarySearch(unqueued, r.Key); !found && r.Record.AvailableAt.UnixMicro() <= now {
			queued[r.Record.Key] = true
		} else if !queued[r.Record.Key] && slices.Contains(keys, r.Key) {
			first = append(first, r.Key)
		}
	}, `select `+m.Records.Bare+` from `+m.Quoted+` where `+m.Where.Pending+` or `+m.Where.Claimed+` or `+in+` order by `+m.Keys.OrderBy()+` limit ?`,
		append(args, queueScanLimit)...)
	return first, err
}
