package pgstore

import (
	"context"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/store"
)

// segmentInline is the size above which ReadSegment reads a payload separately.
const segmentInline = 16 << 10

// ReadSegment implements store.Retainer. No transaction is open while yield runs.
func (s *Store) ReadSegment(ctx context.Context, seg store.Segment, yield func(store.Retained) error) error {
	if seg.Partition != "" {
		return s.readPartition(ctx, seg, yield)
	}
	ids, err := expiry.Rows(seg)
	if err != nil {
		return retentionError("read expired events", err)
	}
	return s.readExpired(ctx, ids, seg.Periods, yield)
}

func (s *Store) readPartition(ctx context.Context, seg store.Segment, yield func(store.Retained) error) error {
	var part partition
	err := s.readStep(ctx, func(v view) (err error) {
		part, _, err = v.findPartition(ctx, seg.Partition)
		return err
	})
	if err != nil {
		return err
	}
	for after := part.firstID() - 1; ; {
		var ids []int64
		err := s.readStep(ctx, func(v view) (err error) {
			ids, err = v.candidates(ctx, expiry.Step{After: after}, part.to-1)
			return err
		})
		if err != nil || len(ids) == 0 {
			return err
		}
		if err := s.readExpired(ctx, ids, seg.Periods, yield); err != nil {
			return err
		}
		after = ids[len(ids)-1]
	}
}

func (s *Store) readExpired(ctx context.Context, ids []int64, p store.Periods, yield func(store.Retained) error) error {
	var events []expiry.Event
	var found batch
	err := s.readStep(ctx, func(v view) (err error) {
		if events, err = v.deliveries(ctx, ids); err != nil {
			return err
		}
		if !expiry.AllExpired(events, len(ids), p) {
			return store.ErrSegmentChanged
		}
		return v.records(ctx, ids, segmentInline, &found)
	})
	if err != nil {
		return err
	}
	for i, r := range found.rows {
		if r.large {
			var one batch
			if err := s.readStep(ctx, func(v view) error { return v.records(ctx, []int64{r.id}, math.MaxInt32, &one) }); err != nil {
				return err
			}
			r = one.rows[0]
		}
		if err := yield(store.Retained{Record: *r.rec, States: events[i].States()}); err != nil {
			return err
		}
	}
	return nil
}

// records reads all the given rows in order, with payloads of up to inline bytes.
func (v view) records(ctx context.Context, ids []int64, inline int, into *batch) error {
	rows, err := v.q.Query(ctx, v.sql.byID, ids, inline)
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

func (s *Store) readStep(ctx context.Context, f func(view) error) error {
	return retentionError("read expired events", s.inTx(ctx, func(tx pgx.Tx) error { return f(view{s, tx}) }))
}
