package logstore

import (
	"context"

	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// estimateFresh adds the pending events after a row ID that the leases have not reached.
func (v *view) estimateFresh(ctx context.Context, d *viewDest, t *tally, after int64) error {
	n, err := streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (s streamscan.Sample, err error) {
		rows, err := bareRows(ctx, v.s.database, v.now, listAllSQL, 0, from-1, limit)
		if err != nil {
			return s, err
		}
		for i := 0; i < len(rows) && rows[i].id <= to; i++ {
			r := &rows[i]
			s.Rows, s.First, s.Last = s.Rows+1, rows[0].id, r.id
			if state, _ := v.place(d, r, nil); state == store.Pending {
				s.Matches++
			}
		}
		err = v.s.row(ctx, []any{&s.Highest}, `select coalesce(max(id), 0) from outbox_events where id between ? and ?`, from, to)
		return s, err
	}, after+1)
	t.Pending = t.Pending.Add(store.Count{N: n, Estimate: true, Approximate: true})
	return err
}

// estimateKey returns about how many events a key has with IDs in (after, last].
func (v *view) estimateKey(ctx context.Context, key string, after, last int64) (int64, error) {
	return streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (s streamscan.Sample, err error) {
		const ofKey = ` from outbox_events where coalesce(event_key, aggregate_id) = ?1 and id between ?2 and ?3 order by id`
		err = v.s.row(ctx, []any{&s.Rows, &s.First, &s.Last, &s.Highest}, `
			select count(*), coalesce(min(id), 0), coalesce(max(id), 0), coalesce((select id`+ofKey+` desc limit 1), 0)
			from (select id`+ofKey+` limit ?4)`, key, from, min(to, last), limit)
		s.Matches = s.Rows
		return s, err
	}, after+1)
}
