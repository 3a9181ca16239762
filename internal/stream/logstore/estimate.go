package logstore

import (
	"context"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// estimatePending returns about how many events with IDs above after are pending.
func (v *view) estimatePending(ctx context.Context, d *destinationView, after int64) (int64, error) {
	return streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (s streamscan.Sample, err error) {
		rows, err := v.eventsAfter(ctx, from-1, limit)
		if err != nil {
			return s, err
		}
		for i := 0; i < len(rows) && rows[i].id <= to; i++ {
			r := &rows[i]
			s.Rows, s.First, s.Last = s.Rows+1, rows[0].id, r.id
			if state, _ := d.stateOf(r, nil); state == store.Pending {
				s.Matches++
			}
		}
		err = v.db.row(ctx, []any{&s.Highest}, `select coalesce(max(id), 0) from outbox_events where id between ? and ?`, from, to)
		return s, err
	}, after+1)
}

// estimateKey returns about how many events a key has in a range of IDs.
func (v *view) estimateKey(ctx context.Context, key string, r idRange) (int64, error) {
	ofKey := `select e.id from ` + v.db.dialect.eventsByKey() + ` where {key} = ?1 and e.id between ?2 and ?3 order by e.id`
	return streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (s streamscan.Sample, err error) {
		err = v.db.row(ctx, []any{&s.Rows, &s.First, &s.Last, &s.Highest}, `
			select count(*), coalesce(min(id), 0), coalesce(max(id), 0), coalesce((`+ofKey+` desc limit 1), 0)
			from (`+ofKey+` limit ?4) sample`, key, from, min(to, r[1]), limit)
		s.Matches = s.Rows
		return s, err
	}, r[0])
}
