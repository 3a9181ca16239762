package pgstore

import (
	"context"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

// segmentInline is the size above which ReadSegment reads a payload separately.
const segmentInline = 16 << 10

// ReadSegment implements store.SQLStore. No transaction is open while yield runs.
func (s *Store) ReadSegment(ctx context.Context, seg store.Segment, yield func(store.Retained) error) error {
	if seg.Partition != "" {
		return s.retention.readPartition(ctx, seg, yield)
	}
	ids, err := expiry.Rows(seg)
	if err != nil {
		return retentionError("read expired events", err)
	}
	states, err := expiry.ListedStates(seg)
	if err != nil {
		return retentionError("read expired events", err)
	}
	return s.retention.readRetained(ctx, ids, states, yield)
}

func (r *retention) readPartition(ctx context.Context, seg store.Segment, yield func(store.Retained) error) error {
	var part partition
	err := r.readStep(ctx, func(v retentionView) (err error) {
		part, _, err = v.findPartition(ctx, seg.Partition)
		return err
	})
	if err != nil {
		return err
	}
	for after := part.firstID() - 1; ; {
		var ids []int64
		var events []expiry.Event
		err := r.readStep(ctx, func(v retentionView) (err error) {
			if ids, err = v.candidates(ctx, expiry.Step{After: after}, part.to-1); err != nil {
				return err
			}
			if events, err = v.deliveries(ctx, ids); err == nil && !expiry.AllExpired(events, len(ids), seg.Periods) {
				return store.ErrSegmentChanged
			}
			return err
		})
		if err != nil || len(ids) == 0 {
			return err
		}
		if err := r.readRetained(ctx, ids, expiry.States(events), yield); err != nil {
			return err
		}
		after = ids[len(ids)-1]
	}
}

// readRetained yields the given rows with their states.
func (r *retention) readRetained(ctx context.Context, ids []int64, states []map[string]store.State, yield func(store.Retained) error) error {
	found := batch{rows: make([]row, 0, len(ids))}
	err := r.readStep(ctx, func(v retentionView) error { return v.records(ctx, ids, segmentInline, &found) })
	if err != nil {
		return err
	}
	for i, event := range found.rows {
		if event.large {
			var one batch
			if err := r.readStep(ctx, func(v retentionView) error { return v.records(ctx, []int64{event.id}, math.MaxInt32, &one) }); err != nil {
				return err
			}
			event = one.rows[0]
		}
		if err := yield(store.Retained{Record: *event.rec, States: event.marker.Visible(states[i])}); err != nil {
			return err
		}
	}
	return nil
}

// records reads all the given rows in order, with payloads of up to inline bytes.
func (v retentionView) records(ctx context.Context, ids []int64, inline int, into *batch) error {
	rows, err := v.q.Query(ctx, v.sql.inRanges, idRanges(ids), inline)
	if err != nil {
		return err
	}
	if err := newReader().rows(rows, into, math.MaxInt, len(ids)); err != nil {
		return err
	}
	if len(into.rows) != len(ids) {
		return store.ErrSegmentChanged
	}
	into.sort()
	return nil
}

func (r *retention) readStep(ctx context.Context, f func(retentionView) error) error {
	return retentionError("read expired events", r.db.inTx(ctx, func(tx pgx.Tx) error { return f(r.in(tx)) }))
}
