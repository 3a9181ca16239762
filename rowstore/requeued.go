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

// maxReportedRows bounds the row IDs in one log record.
const maxReportedRows = 10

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

// reportRequeued logs the rows of a claim that were confirmed earlier and not replayed. It reads no
// delivery records for rows whose IDs are higher than all earlier ones.
func (l *lease) reportRequeued(ctx context.Context, c *claim) (err error) {
	s, e := l.st, l.st.events
	if !e.fingerprint.tracked || e.id.class != integer || e.Delivered == byDelete ||
		c.claim.Kind == store.Due && e.AvailableAt == "" { // only retries and the rest of a key's backlog
		return nil
	}
	highest := l.highestID.Load()
	if highest == 0 {
		if highest, err = s.deliveryLog.LastID(ctx, s.readConn); err != nil {
			return err
		}
	}
	var entries []store.Entry
	next := highest
	for i := range c.rows {
		r := &c.rows[i]
		id, _ := e.idOf(r.at).(int64)
		if next = max(next, id); id <= highest && r.x == nil {
			entries = append(entries, store.Entry{Row: r.rec.Row, State: store.Pending, CreatedAt: r.rec.CreatedAt})
		}
	}
	l.highestID.Store(next)
	records, err := s.deliveryLog.Read(ctx, s.readConn, entries)
	if err != nil {
		return err
	}
	rows, err := s.doubtRequeued(ctx, entries, records)
	if len(rows) > 0 {
		s.cfg.Logger.Warn("delivered row is pending again; unless its event ID was changed, a consumer that drops duplicates misses any new content",
			"table", e.Name, "count", len(rows), "rows", strings.Join(rows[:min(len(rows), maxReportedRows)], ","),
			"hint", "insert a new row for each event, or change a mapped event_id together with the row")
	}
	return err
}

// doubtRequeued changes the confirmations of rows that are undelivered or were last filtered out to
// unknown, unless a replay followed them. It returns the IDs of these rows.
func (s *Store) doubtRequeued(ctx context.Context, entries []store.Entry, records [][]store.DeliveryRecord) (rows []string, err error) {
	e := s.events
	if !e.fingerprint.tracked {
		return nil, nil
	}
	undelivered := []store.State{store.Pending, store.Scheduled, store.InHand, store.Waiting, store.Failed, store.Discarded}
	confirmed := func(r store.DeliveryRecord) bool { return r.Delivery == store.DeliveryConfirmed }
	var requeued []int
	var ids []any
	for i := range entries {
		if !slices.ContainsFunc(records[i], confirmed) ||
			!slices.Contains(undelivered, entries[i].State) && records[i][len(records[i])-1].Delivery != store.DeliveryFiltered {
			continue
		}
		if id, ok := e.parseID(entries[i].Row); ok {
			requeued, ids = append(requeued, i), append(ids, id)
		}
	}
	replayed, err := s.replayTimes(ctx, ids)
	if err != nil {
		return nil, err
	}
	for _, i := range requeued {
		at := replayed[entries[i].Row]
		if !slices.ContainsFunc(records[i], func(r store.DeliveryRecord) bool { return confirmed(r) && r.SettledAt.UnixMicro() > at }) {
			continue
		}
		rows = append(rows, entries[i].Row)
		for j, r := range records[i] {
			if confirmed(r) {
				records[i][j].Delivery = store.DeliveryUnknown
			}
		}
	}
	return rows, nil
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
