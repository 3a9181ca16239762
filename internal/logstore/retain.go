package logstore

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/outrider-dev/outrider/internal/errtext"
	"github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/store"
)

var (
	_ store.Retainer = (*Store)(nil)
	_ store.Trimmer  = (*Store)(nil)
)

// segmentInline is the size above which ReadSegment reads a payload separately.
const segmentInline = 16 << 10

// Segments implements store.Retainer. It fails after a reset of the id sequence,
// which makes undelivered events appear published.
func (s *Store) Segments(ctx context.Context, p store.SegmentParams) (store.SegmentPage, error) {
	if err := s.checkSource(ctx); err != nil {
		return store.SegmentPage{}, err
	}
	page, err := s.segments(ctx, p)
	return page, s.retentionError("list expired events", err)
}

func (s *Store) segments(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	step, err := expiry.NewStep(p)
	if err != nil {
		return page, err
	}
	v, err := s.look(ctx, "")
	if err != nil {
		return page, err
	}
	ids, err := v.candidates(ctx, step)
	if err != nil {
		return page, err
	}
	events, err := v.deliveries(ctx, ids)
	if err != nil {
		return page, err
	}
	return step.Page(ids, events, math.MaxInt64), nil
}

// ReadSegment implements store.Retainer.
func (s *Store) ReadSegment(ctx context.Context, seg store.Segment, yield func(store.Retained) error) error {
	const action = "read expired events"
	ids, err := expiry.Rows(seg)
	if err != nil {
		return s.retentionError(action, err)
	}
	states, err := expiry.ListedStates(seg)
	if err != nil {
		return s.retentionError(action, err)
	}
	rows, err := bareRows(ctx, s.database, 0, eventsSQL, segmentInline, numbers(ids))
	if err != nil {
		return s.retentionError(action, err)
	}
	if len(rows) != len(ids) {
		return s.retentionError(action, store.ErrSegmentChanged)
	}
	for i, r := range rows {
		found, err := s.fetchLarge(ctx, &r)
		if err != nil {
			return err
		}
		if !found {
			return s.retentionError(action, store.ErrSegmentChanged)
		}
		if err := yield(store.Retained{Record: r.rec, States: states[i]}); err != nil {
			return err
		}
	}
	return nil
}

// Drop implements store.Retainer.
func (s *Store) Drop(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	return s.retentionError("delete expired events", s.changeRows(ctx, seg, false, record,
		`delete from outbox_events where id in (select value from json_each(?))`,
		`delete from outbox_exceptions where destination in (select destination from outbox_leases) and id in (select value from json_each(?))`))
}

// ErasePayloads implements store.Retainer.
func (s *Store) ErasePayloads(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	return s.retentionError("erase payloads", s.changeRows(ctx, seg, true, record, `
		update outbox_events set payload = null, content_type = '`+expiry.ErasedPrefix+`' || content_type || '`+expiry.AudienceSuffix+`' ||
			(select group_concat(lower(hex(destination))) from (select distinct destination from outbox_leases))
		where id in (select value from json_each(?))`, `
		update outbox_exceptions set message = '`+errtext.Erased+`'
		where destination in (select destination from outbox_leases) and id in (select value from json_each(?)) and message <> ''`))
}

// changeRows checks a segment again and runs statements on its row ids.
func (s *Store) changeRows(ctx context.Context, seg store.Segment, payloads bool, record store.TxFunc, statements ...string) error {
	if err := s.checkSource(ctx); err != nil {
		return err
	}
	return s.write(ctx, func(t *tx) error {
		// The write lock is held, so the reading connections see the current state.
		ids, events, err := s.segmentEvents(ctx, seg)
		if err != nil {
			return err
		}
		if err := expiry.Check(seg, events, payloads); err != nil {
			return err
		}
		for _, statement := range statements {
			if _, err := t.exec(statement, numbers(ids)); err != nil {
				return err
			}
		}
		if err := s.overrides().Delete(context.WithoutCancel(ctx), t.overrideConn(), seg.Rows); err != nil || record == nil {
			return err
		}
		return record(context.WithoutCancel(ctx), t.conn())
	})
}

// Trim implements store.Trimmer. It keeps the destinations' start positions.
func (s *Store) Trim(ctx context.Context, keep time.Duration, limit int) (int64, error) {
	if keep <= 0 || limit <= 0 {
		return 0, nil
	}
	var n int64
	err := s.write(ctx, func(t *tx) (err error) {
		n, err = t.exec(`
			delete from outbox_journal
			where entry in (select entry from outbox_journal where entry > 0 order by entry limit ?) and settled_at < ?`,
			limit, t.now-keep.Microseconds())
		return err
	})
	if err != nil {
		return 0, s.errorf("trim the journal: %w", err)
	}
	return n, nil
}

func (db *database) retentionError(action string, err error) error {
	switch {
	case err == nil:
		return nil
	case db.backend.IsLockConflict(err):
		err = fmt.Errorf("%w: %w", store.ErrSegmentChanged, err)
	}
	return db.errorf("%s: %w", action, err)
}
