package logstore

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/store"
)

// row is one event as it was read.
type row struct {
	id      int64
	pos     int64
	settled bool // the row layout had settled it before the conversion
	later   bool // available_at is to come
	size    int  // as of outrider.Record.Size
	large   bool // the payload was left out
	erased  bool // retention removed the payload, so the event is not delivered
	skip    bool // it was read without being wanted: its key is held back
	gone    bool // it was deleted, and this is what exceptions tell of it
	rec     outrider.Record

	marker  *expiry.Marker
	created time.Time // of the row; a reinserted record has its original time
}

// omitted reports whether a lease or a blocked key advances past the row without sending it.
func (r *row) omitted() bool { return r.erased || r.marker.Reinserted() }

// columns are what a record is made of; see scan. A payload beyond ?1 bytes is
// left out and fetched by itself, so that a page's memory has a bound that does
// not depend on what was written: its length takes its place, which
// octet_length knows without loading it. Every column costs: one for length and
// payload both, since this is what a drain spends its time on.
const columns = `e.id, e.event_id, e.aggregate_type, e.aggregate_id, e.event_type, e.event_key,
	e.content_type, e.headers, e.created_at, e.available_at,
	case when octet_length(e.payload) <= ?1 then cast(e.payload as blob) else octet_length(e.payload) end`

// scanner holds what the columns of a row are scanned into.
type scanner struct {
	now       int64
	dest      []any
	payload   any // its bytes, its length, or nothing
	key       sql.NullString
	headers   []byte
	available sql.NullInt64
	created   int64
}

// scan reads a row.
func (s *scanner) scan(rows *sql.Rows, out *row) error {
	rec := &out.rec
	s.headers, s.payload = nil, nil
	s.dest = append(s.dest[:0], &out.id, &rec.ID, &rec.AggregateType, &rec.AggregateID, &rec.Type, &s.key,
		&rec.ContentType, &s.headers, &s.created, &s.available, &s.payload)
	if err := rows.Scan(s.dest...); err != nil {
		return err
	}
	s.fill(out)
	return nil
}

func (s *scanner) fill(out *row) {
	rec := &out.rec
	out.pos = out.id
	rec.Row = strconv.FormatInt(out.id, 10)
	rec.Key = s.key.String
	if !s.key.Valid {
		rec.Key = rec.AggregateID
	}
	rec.Unordered = rec.Key == ""
	rec.Lane = laneOf(out.id, rec.Key)
	store.DecodeHeaders(s.headers, rec)
	rec.CreatedAt = time.UnixMicro(s.created).UTC()
	out.created = rec.CreatedAt
	out.marker = expiry.Unmark(rec)
	if s.available.Valid {
		rec.AvailableAt = time.UnixMicro(s.available.Int64).UTC()
		out.later = s.available.Int64 > s.now
	}
	switch v := s.payload.(type) {
	case []byte:
		rec.Payload = v
		out.size = rec.Size()
	case int64:
		out.size, out.large = int(v)+rec.Size(), true
	default:
		out.size, out.erased = rec.Size(), expiry.Erased(rec.ContentType)
	}
}

// laneOf is the lane of an event; unordered ones are spread by id.
func laneOf(id int64, key string) int {
	if key == "" {
		return int(uint64(id) % outrider.Lanes)
	}
	return outrider.Lane(key)
}

// fetchLarge reads the payload that was left out of a row. false: the row is
// gone.
func (db *database) fetchLarge(ctx context.Context, r *row) (bool, error) {
	if !r.large {
		return true, nil
	}
	var payload []byte
	err := db.row(ctx, []any{&payload}, `select payload from outbox_events where id = ?`, r.id)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, db.errorf("payload of row %d: %w", r.id, err)
	}
	r.rec.Payload, r.large = payload, false
	return true, nil
}

// bareColumns are columns without the payload; ?1 is there for scan's sake.
const bareColumns = `e.id, e.event_id, e.aggregate_type, e.aggregate_id, e.event_type, e.event_key,
	e.content_type, null, e.created_at, e.available_at, nullif(?1, ?1)`
