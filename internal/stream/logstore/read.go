package logstore

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/store"
)

// row is an event as it was read. On MySQL, only an eventLog sets its position.
type row struct {
	eventRef
	rec     outrider.Record
	size    int // of rec, including a payload that was not read
	marker  *expiry.Marker
	created time.Time // of the row; a reinserted record has its original time

	later    bool // it is not available yet
	large    bool // the payload exceeds the inline limit and was not read
	stripped bool // the payload was discarded, because the key was blocked
	erased   bool // retention has removed the payload
	settled  bool // the row layout had settled it before the conversion
	gone     bool // the row was deleted
}

// The column lists that a scanner reads. A payload above ?1 bytes is replaced by its length and read
// separately, which bounds the memory of a claim. Both share one column, because the cost of a drain
// grows with the number of columns.
const (
	commonColumns = `e.id, e.event_id, e.aggregate_type, e.aggregate_id, e.event_type, e.event_key, e.content_type, `

	sqliteColumns = commonColumns + `e.headers, e.created_at, e.available_at,
		case when octet_length(e.payload) <= ?1 then cast(e.payload as blob) else octet_length(e.payload) end`
	sqliteBareColumns = commonColumns + `null, e.created_at, e.available_at, nullif(?1, ?1)`

	// MySQL's columns have one type, so the length is in the last column, above the bit for the state.
	mysqlCreated = `cast(unix_timestamp(e.created_at) * 1000000 as signed)`
	mysqlColumns = commonColumns + `e.headers, ` + mysqlCreated + `, e.available_at, if(length(e.payload) <= ?1, e.payload, null),
		(e.state <> 'PENDING') + if(length(e.payload) > ?1, 2 * length(e.payload) + 2, 0)`
	mysqlBareColumns = commonColumns + `null, ` + mysqlCreated + `, e.available_at, nullif(?1, ?1), e.state <> 'PENDING'`
)

// scanner converts the columns of an event to a row.
type scanner struct {
	now    int64
	number int64 // of the outbox; see rowid.Derive
	mysql  bool
	dest   []any

	id, created, available, flags                     sqldb.NullInt
	eventID, aggregateType, aggregateID, eventType    text
	key, contentType, headers                         text
	payload                                           any // bytes, a length or nil
	lastAggregateType, lastEventType, lastContentType string
}

// scanner returns a scanner for which events are delayed if they become available after now. first
// are the destinations of columns that precede those of the event.
func (db *database) scanner(now int64, first ...any) *scanner {
	s := &scanner{now: now, number: db.number.Load(), mysql: db.dialect.kind == outrider.MySQL}
	s.dest = slices.Concat(first, []any{&s.id, &s.eventID, &s.aggregateType, &s.aggregateID, &s.eventType, &s.key,
		&s.contentType, &s.headers, &s.created, &s.available, &s.payload})
	if s.mysql {
		s.dest = append(s.dest, &s.flags)
	}
	return s
}

func (s *scanner) scan(rows *sql.Rows, out *row) error {
	if err := rows.Scan(s.dest...); err != nil {
		return err
	}
	id := s.id.Value
	*out = row{eventRef: eventRef{id: id}, settled: s.flags.Value&1 != 0, created: time.UnixMicro(s.created.Value).UTC()}
	if !s.mysql {
		out.pos = id
	}
	rec := &out.rec
	rec.Row, rec.ID, rec.CreatedAt = strconv.FormatInt(id, 10), s.formatEventID(), out.created
	rec.AggregateType = reuse(&s.lastAggregateType, s.aggregateType.bytes)
	rec.Type = reuse(&s.lastEventType, s.eventType.bytes)
	rec.ContentType = reuse(&s.lastContentType, s.contentType.bytes)
	rec.AggregateID = string(s.aggregateID.bytes)
	if rec.Key = rec.AggregateID; s.key.valid {
		rec.Key = string(s.key.bytes)
	}
	rec.Unordered, rec.Lane = rec.Key == "", laneOf(id, rec.Key)
	store.DecodeHeaders(s.headers.bytes, rec)
	out.marker = expiry.Unmark(rec)
	if s.available.Valid {
		rec.AvailableAt, out.later = time.UnixMicro(s.available.Value).UTC(), s.available.Value > s.now
	}
	if s.flags.Value > 1 {
		s.payload = s.flags.Value/2 - 1
	}
	switch payload := s.payload.(type) {
	case []byte:
		rec.Payload = payload
	case int64:
		out.size, out.large = int(payload), true
	default:
		out.erased = expiry.Erased(rec.ContentType)
	}
	out.size += rec.Size()
	return nil
}

func (s *scanner) formatEventID() string {
	const binaryUUID = 16
	switch {
	case !s.eventID.valid:
		return rowid.Derive(s.number, s.id.Value)
	case s.mysql && len(s.eventID.bytes) == binaryUUID:
		return rowid.FormatUUID(s.eventID.bytes)
	}
	return string(s.eventID.bytes)
}

// reuse converts bytes to a string, without an allocation if they equal the previous result.
func reuse(previous *string, b []byte) string {
	if string(b) != *previous {
		*previous = string(b)
	}
	return *previous
}

// text is a nullable column in a buffer that the next row overwrites.
type text struct {
	bytes []byte
	valid bool
}

// Scan implements sql.Scanner.
func (t *text) Scan(src any) (err error) {
	t.bytes, t.valid = t.bytes[:0], src != nil
	switch v := src.(type) {
	case nil:
	case []byte:
		t.bytes = append(t.bytes, v...)
	case string:
		t.bytes = append(t.bytes, v...)
	default:
		var converted sql.NullString
		err = converted.Scan(src)
		t.bytes = append(t.bytes, converted.String...)
	}
	return err
}

// laneOf returns the lane of an event. Unordered events are distributed by row ID.
func laneOf(id int64, key string) int {
	if key == "" {
		return int(uint64(id) % outrider.Lanes)
	}
	return outrider.Lane(key)
}

// fetchLarge reads the payload of a row if it is large. It reports whether the row still exists.
func (db *database) fetchLarge(ctx context.Context, r *row) (found bool, err error) {
	if !r.large {
		return true, nil
	}
	err = db.fetchPayloads(ctx, []*row{r})
	return !r.gone, err
}

// fetchPayloads reads the payloads of large rows. It sets gone in those that were deleted.
func (db *database) fetchPayloads(ctx context.Context, rows []*row) error {
	for chunk := range slices.Chunk(rows, maxListSize) {
		byID, ids := make(map[int64]*row, len(chunk)), make(idList, len(chunk))
		for i, r := range chunk {
			byID[r.id], ids[i], r.gone = r, r.id, true
		}
		err := db.query(ctx, func(found *sql.Rows) (bool, error) {
			var payload []byte
			var id int64
			if err := found.Scan(&payload, &id); err != nil {
				return false, err
			}
			r := byID[id]
			r.rec.Payload, r.large, r.gone = payload, false, false
			return true, nil
		}, `select payload, id from outbox_events where id in {list ?}`, ids)
		if err != nil {
			return db.errorf("payload of row %d: %w", ids[0], err)
		}
	}
	return nil
}
