package logstore

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Retry implements store.Operator.
func (s *Store) Retry(ctx context.Context, target store.Target) (int, error) {
	return s.changeTarget(ctx, "retry", target, (*selection).redrive)
}

// Skip implements store.Operator. The owner of the lease notices that the key is unblocked when it
// next claims due events.
func (s *Store) Skip(ctx context.Context, target store.Target) (int, error) {
	return s.changeTarget(ctx, "skip", target, (*selection).discard)
}

// changeTarget changes the events of a target in each of its destinations, and returns their number.
func (s *Store) changeTarget(ctx context.Context, action string, target store.Target, change func(*selection, *tx) error) (n int, err error) {
	if err := target.Check(); err != nil {
		return 0, s.errorf("%s: %w", action, err)
	}
	err = s.write(ctx, func(t *tx) error {
		n = 0
		destinations, err := targetDestinations(t, target)
		if err != nil {
			return err
		}
		for _, name := range destinations {
			selected, err := selectTarget(t, name, target)
			if err == nil {
				err = change(selected, t)
			}
			if err != nil {
				return err
			}
			n += len(selected.ids())
		}
		return nil
	})
	if err != nil {
		return 0, s.errorf("%s: %w", action, err)
	}
	return n, nil
}

func targetDestinations(t *tx, target store.Target) (names []string, err error) {
	err = t.rows(func(r *sql.Rows) error {
		names = append(names, "")
		return r.Scan(&names[len(names)-1])
	}, `select distinct destination from {leases} where ?1 = '' or destination = ?1`, target.Destination)
	return names, err
}

// selection has the row IDs of the FAILED and waiting events that an operator changes in one destination.
type selection struct {
	destination string
	failed      selectedRows
	waiting     selectedRows // with the scheduled ones
}

// acceptedStates are the states that an operator changes in addition to FAILED.
type acceptedStates struct{ waiting, scheduled bool }

// selectedRows separates the events that block their keys from the others.
type selectedRows struct{ heads, others []int64 }

func (r selectedRows) all() []int64 { return slices.Concat(r.heads, r.others) }

// ids returns all row IDs in ascending order.
func (s *selection) ids() []int64 {
	return slices.Sorted(slices.Values(slices.Concat(s.failed.all(), s.waiting.all())))
}

// selectTarget finds the events of a store.Target.
func selectTarget(t *tx, destination string, target store.Target) (*selection, error) {
	s, d := &selection{destination: destination}, t.dialect
	byID := acceptedStates{waiting: true, scheduled: target.Scheduled}
	switch rowID, eventID := parseTargetID(target.ID); {
	case target.Rows != nil:
		return selectRows(t, destination, slices.Compact(slices.Sorted(slices.Values(target.RowIDs()))), acceptedStates{})
	case target.Key != "":
		return s, s.add(t, `primary`, `x.id = (select h.head from {held_keys} h where h.destination = ?1 and `+d.blockedKeyOf(`?3`)+`)`, acceptedStates{}, target.Key)
	case eventID != "":
		return s, s.add(t, `outbox_stream_exceptions_event_id_idx`, `x.event_id = ?3`, byID, eventID)
	default:
		return selectRows(t, destination, []int64{rowID}, byID)
	}
}

// selectRows finds the FAILED events among distinct rows, and those in the other accepted states.
func selectRows(t *tx, destination string, ids []int64, also acceptedStates) (*selection, error) {
	s := &selection{destination: destination}
	for chunk := range slices.Chunk(ids, maxListSize) {
		if err := s.add(t, `primary`, `x.id in {list ?3}`, also, idList(chunk)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// add selects the delivery state rows that meet a condition, whose argument is ?3.
func (s *selection) add(t *tx, index, condition string, also acceptedStates, arg any) error {
	d := t.dialect
	return t.rows(func(r *sql.Rows) error {
		var id int64
		var state string
		var head bool
		if err := r.Scan(&id, &state, &head); err != nil {
			return err
		}
		rows := &s.failed
		if state != storekit.StateFailed {
			rows = &s.waiting
		}
		if head {
			rows.heads = append(rows.heads, id)
		} else {
			rows.others = append(rows.others, id)
		}
		return nil
	}, `select x.id, x.state, coalesce(h.head = x.id, false) from {exceptions} x`+d.forceIndex(index)+`
		left join {held_keys} h on h.destination = ?1 and `+d.blockedKeyOf(`x.event_key`)+`
		where x.destination = ?1 and `+condition+` and (x.state = 'FAILED' or ?2 and x.state = 'WAITING' or ?4 and x.state = 'SCHEDULED')`,
		s.destination, also.waiting, arg, also.scheduled)
}

// updateStates assigns columns of delivery state rows. ?3 is the current time.
func updateStates(t *tx, destination string, ids []int64, assignments string) error {
	return t.execForIDs(`update {exceptions}`+t.dialect.forceIndex(`primary`)+` set `+assignments+` where destination = ?2 and id in {list ?1}`,
		ids, destination, t.now)
}

// redrive makes the events due. A FAILED event gets a new attempt budget. If later events of its key
// have overtaken it, it also gets a new sequence header.
func (s *selection) redrive(t *tx) error {
	const again = `state = 'WAITING', due_at = ?3, attempts = 0, starts = 0, together = 0, waited = 0`
	if err := updateStates(t, s.destination, s.waiting.all(), `due_at = ?3`); err != nil {
		return err
	}
	if err := updateStates(t, s.destination, s.failed.heads, again); err != nil {
		return err
	}
	return updateStates(t, s.destination, s.failed.others, again+`, page = 0`)
}

// discard marks the events as DISCARDED and unblocks their keys. due_at records the time of the
// discard for retention.
func (s *selection) discard(t *tx) error {
	if err := updateStates(t, s.destination, s.ids(), `state = 'DISCARDED', due_at = ?3`); err != nil {
		return err
	}
	return t.execForIDs(t.dialect.pick(`
		update {held_keys} set head = null, at = max(at, head), freed = head
		where destination = ?2 and event_key in (select event_key from {exceptions} where destination = ?2 and id in {list ?1})`, `
		update {exceptions} x force index (primary) straight_join {held_keys} h on h.destination = ?2 and `+t.dialect.blockedKeyOf(`x.event_key`)+`
		set h.head = null, h.at = greatest(h.at, h.head_position), h.freed = h.head_position
		where x.destination = ?2 and x.id in {list ?1}`), slices.Concat(s.failed.heads, s.waiting.heads), s.destination)
}
