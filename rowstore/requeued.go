package rowstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// Delivery records are stored by row ID. If the application makes a delivered row pending again, or
// reuses its ID, the row can hold another message than the one that was confirmed.

// flagReplays records that an operator made rows pending, so that their confirmations still apply
// and they are not mistaken for new rows with reused IDs.
func (e *events) flagReplays(t *tx, rows []*row) error {
	if len(rows) == 0 || !e.fingerprint.tracked {
		return nil
	}
	var args []any
	for _, r := range rows {
		args = append(args, e.flagSource(), []byte(r.at), []byte(r.storedID), flagReplayed)
	}
	values := strings.Repeat(`, (?, ?, ?, ?, 0, 0, 0, `+t.now+`)`, len(rows))[2:]
	_, err := t.exec(`insert into {exceptions} (source, row_id, event_key, state, lane, live, holds, last_failed) values `+
		values+t.upsert(`source, row_id`, `last_failed`), args...)
	return err
}

// doubtRequeued changes the confirmations of undelivered rows to unknown, unless a replay followed them.
func (s *Store) doubtRequeued(ctx context.Context, entries []store.Entry, records [][]store.DeliveryRecord) error {
	e := s.events
	if !e.fingerprint.tracked {
		return nil
	}
	undelivered := []store.State{store.Pending, store.Scheduled, store.InHand, store.Waiting, store.Failed, store.Discarded}
	confirmed := func(r store.DeliveryRecord) bool { return r.Delivery == store.DeliveryConfirmed }
	var requeued []int
	var ids []any
	for i := range entries {
		if !slices.Contains(undelivered, entries[i].State) || !slices.ContainsFunc(records[i], confirmed) {
			continue
		}
		if id, ok := e.parseID(entries[i].Row); ok {
			requeued, ids = append(requeued, i), append(ids, id)
		}
	}
	replayed, err := s.replayTimes(ctx, ids)
	if err != nil {
		return err
	}
	for _, i := range requeued {
		at := replayed[entries[i].Row]
		if !slices.ContainsFunc(records[i], func(r store.DeliveryRecord) bool { return confirmed(r) && r.SettledAt.UnixMicro() > at }) {
			continue
		}
		for j, r := range records[i] {
			if confirmed(r) {
				records[i][j].Delivery = store.DeliveryUnknown
			}
		}
	}
	return nil
}

// replayTimes returns when rows were last replayed, in microseconds, by row ID.
func (s *Store) replayTimes(ctx context.Context, ids []any) (map[string]int64, error) {
	e, times := s.events, map[string]int64{}
	for chunk := range slices.Chunk(ids, most) {
		err := s.reading(ctx, func(t *tx) error {
			var places []place
			in, args := e.ids(chunk)
			p := e.placeDest()
			err := t.rows(func(r *sql.Rows) error {
				err := r.Scan(p.dest()...)
				places = append(places, p.place())
				return err
			}, `select `+e.places()+` from `+e.byID+` where `+in, args...)
			if err != nil {
				return err
			}
			flags, err := readExceptions(t, e.flagSource(), places, ``)
			for at, flag := range flags {
				times[idText(e.idOf(at))] = flag.last
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return times, nil
}
