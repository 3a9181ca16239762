package logstore

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// segmentInline is the size above which ReadSegment reads a payload separately.
const segmentInline = 16 << 10

// Segments implements store.SQLStore. It fails if the row IDs went backward, which makes undelivered
// events appear published.
func (s *Store) Segments(ctx context.Context, p store.SegmentParams) (store.SegmentPage, error) {
	if err := s.checkSource(ctx); err != nil {
		return store.SegmentPage{}, err
	}
	page, err := s.listExpired(ctx, p)
	return page, s.retentionError("list expired events", err)
}

func (s *Store) listExpired(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	step, err := expiry.NewStep(p)
	if err != nil {
		return page, err
	}
	v, err := s.readView(ctx, "")
	if err != nil {
		return page, err
	}
	ids, err := v.expiryCandidates(ctx, step)
	if err != nil {
		return page, err
	}
	events, err := v.expiryEvents(ctx, ids)
	if err != nil {
		return page, err
	}
	if !step.DiscardedOnly { // a lease has read each discarded event
		strays, err := v.order.findStrays(ctx, ids)
		if err != nil {
			return page, err
		}
		for i := range events {
			if slices.Contains(strays, events[i].Row) {
				events[i].Deliveries = nil // so it is unfinished
			}
		}
	}
	return step.Page(ids, events, math.MaxInt64), nil
}

// ReadSegment implements store.SQLStore.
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
	var rows []row
	for chunk := range slices.Chunk(ids, maxListSize) {
		more, err := scanEvents(ctx, s.database, 0, eventsWithIDsSQL(s.dialect, `{columns}`), segmentInline, idList(chunk))
		if err != nil {
			return s.retentionError(action, err)
		}
		rows = append(rows, more...)
	}
	if !slices.Equal(rowIDsOf(rows), ids) {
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
		if err := yield(store.Retained{Record: r.rec, States: r.marker.Visible(states[i])}); err != nil {
			return err
		}
	}
	return nil
}

// Drop implements store.SQLStore.
func (s *Store) Drop(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	return s.retentionError("delete expired events", s.changeSegment(ctx, seg, false, record, deleteEvents))
}

// ErasePayloads implements store.SQLStore.
func (s *Store) ErasePayloads(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	return s.retentionError("erase payloads", s.changeSegment(ctx, seg, true, record, erasePayloads))
}

// deleteEvents forces the primary key on MySQL. A scan of the table would wait for each row that an
// application has not committed.
func deleteEvents(t *tx, v *view, ids []int64) error {
	d := t.dialect
	err := t.execForIDs(d.pick(`delete from outbox_events`, `delete e from `+d.eventsByID())+` where id in {list ?1}`, ids)
	if err == nil && v.order.hasLateEvents() {
		err = t.execForIDs(`delete l from outbox_stream_late l force index (primary) where l.id in {list ?1}`, ids)
	}
	for i := 0; err == nil && i < len(v.names); i++ {
		err = t.execForIDs(d.pick(`delete from {exceptions}`, `delete x from {exceptions} x force index (primary)`)+` where destination = ?2 and id in {list ?1}`,
			ids, v.names[i])
	}
	return err
}

// erasePayloads records the erasure and the current destinations in the content type.
func erasePayloads(t *tx, v *view, ids []int64) error {
	const mysqlContentTypeLength = 2048
	d := t.dialect
	audience := make([]string, len(v.names))
	for i, name := range v.names {
		audience[i] = hex.EncodeToString([]byte(name))
	}
	suffix := expiry.AudienceSuffix + strings.Join(audience, ",")
	room := mysqlContentTypeLength - len(expiry.ErasedPrefix) - len(suffix)
	marked := d.pick(`?2 || content_type || ?3`, fmt.Sprintf(`concat(?2, left(content_type, %d), ?3)`, room))
	err := t.execForIDs(`update outbox_events`+d.forceIndex(`primary`)+` set payload = null, content_type = `+marked+` where id in {list ?1}`,
		ids, expiry.ErasedPrefix, suffix)
	for i := 0; err == nil && i < len(v.names); i++ {
		err = t.execForIDs(`update {exceptions}`+d.forceIndex(`primary`)+` set message = ?3 where destination = ?2 and id in {list ?1} and message <> ''`,
			ids, v.names[i], errtext.Erased)
	}
	return err
}

// changeSegment checks a segment again and changes its events.
func (s *Store) changeSegment(ctx context.Context, seg store.Segment, payloads bool, record store.TxFunc, change func(*tx, *view, []int64) error) error {
	if err := s.checkSource(ctx); err != nil {
		return err
	}
	ids, err := expiry.Rows(seg)
	if err != nil {
		return err
	}
	return s.writeExclusive(ctx, func(t *tx) error {
		// t excludes operators and new destinations, and no lease makes a finished event unfinished.
		ctx := t.bind(ctx)
		v, err := s.readView(ctx, "")
		if err != nil {
			return err
		}
		events, err := v.expiryEvents(ctx, ids)
		if err != nil {
			return err
		}
		if err := expiry.Check(seg, events, payloads); err != nil {
			return err
		}
		if err := change(t, v, ids); err != nil {
			return err
		}
		if err := s.overrides().Delete(context.WithoutCancel(ctx), t.overrideConn(), seg.Rows); err != nil || record == nil {
			return err
		}
		return record(context.WithoutCancel(ctx), t.conn())
	})
}

// Trim implements store.SQLStore. It keeps the destinations' start positions.
func (s *Store) Trim(ctx context.Context, keep time.Duration, limit int) (n int64, err error) {
	if keep <= 0 || limit <= 0 {
		return 0, nil
	}
	err = s.writeUnlocked(ctx, func(t *tx) error {
		var last int64
		before := t.now - keep.Microseconds()
		err := t.row([]any{&last}, `select coalesce(max(entry), 0) from (
			select entry, settled_at from {journal} where entry > 0 order by entry limit ?) oldest where settled_at < ?`, limit, before)
		if err == nil {
			n, err = t.exec(`delete from {journal} where entry between 1 and ? and settled_at < ?`, last, before)
		}
		return err
	})
	if err != nil {
		return 0, s.errorf("trim the journal: %w", err)
	}
	return n, nil
}

// retentionError reports a lock conflict as store.ErrSegmentChanged. err can be nil.
func (db *database) retentionError(action string, err error) error {
	switch {
	case err == nil:
		return nil
	case db.backend.IsLockConflict(err):
		err = fmt.Errorf("%w: %w", store.ErrSegmentChanged, err)
	}
	return db.errorf("%s: %w", action, err)
}
