package pgstore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

// row is one event as it was read.
type row struct {
	id     int64
	later  bool // available_at is to come
	size   int  // as of outrider.Record.Size
	large  bool // the payload was left out
	erased bool // retention removed the payload, so the event is not delivered
	marker *expiry.Marker
	rec    *outrider.Record
}

// omitted reports whether a lease or a blocked key advances past the row without sending it.
func (r *row) omitted() bool { return r.erased || r.marker.Reinserted() }

// batch is rows with their records side by side, so that a claim can take them
// over as they are: copying them cost a drain a tenth of its time.
type batch struct {
	rows  []row
	recs  []outrider.Record // recs[i] is that of rows[i]
	bytes int               // that all of them take up, as they were read
	more  bool              // there are rows that were not read, for their bytes
}

// add makes room for a row.
func (b *batch) add(hint int) *row {
	if len(b.recs) == cap(b.recs) {
		b.recs = append(make([]outrider.Record, 0, max(2*cap(b.recs), hint, 16)), b.recs...)
		for i := range b.rows {
			b.rows[i].rec = &b.recs[i]
		}
	}
	b.recs = b.recs[:len(b.recs)+1]
	b.rows = append(b.rows, row{rec: &b.recs[len(b.recs)-1]})
	return &b.rows[len(b.rows)-1]
}

// cut keeps the first n rows.
func (b *batch) cut(n int) {
	clear(b.rows[n:])
	clear(b.recs[n:])
	b.rows, b.recs = b.rows[:n], b.recs[:n]
}

// sort puts rows in the order of their ids.
func (b *batch) sort() {
	byID := func(x, y row) int { return cmp.Compare(x.id, y.id) }
	if slices.IsSortedFunc(b.rows, byID) {
		return
	}
	slices.SortFunc(b.rows, byID)
	recs := make([]outrider.Record, len(b.rows))
	for i := range b.rows {
		recs[i] = *b.rows[i].rec
		b.rows[i].rec = &recs[i]
	}
	b.recs = recs
}

// pgEpoch is where PostgreSQL counts time from, in Unix microseconds.
const pgEpoch = 946684800 * 1_000_000

// reader turns rows into records. Its maps hold the few distinct values of
// columns that repeat.
type reader struct {
	words map[string]string
	text  []byte // of the current row
}

func newReader() *reader { return &reader{words: make(map[string]string, 16)} }

func (r *reader) word(b []byte) string {
	if w, ok := r.words[string(b)]; ok {
		return w
	}
	w := string(b)
	if len(r.words) < 1000 {
		r.words[w] = w
	}
	return w
}

// scan reads the columns of the current row; extra is how many more follow and
// are left to the caller.
func (r *reader) scan(rows pgx.Rows, out *row) ([][]byte, error) {
	v := rows.RawValues()
	fields := rows.FieldDescriptions()
	if fields[0].Format != pgx.BinaryFormatCode {
		return nil, fmt.Errorf("pgstore: the server returned text format instead of the requested binary format")
	}
	if v[0] == nil {
		return v[14:], nil // the event's row is gone
	}
	out.id = int64(binary.BigEndian.Uint64(v[0]))
	rec := out.rec
	rec.AggregateType = r.word(v[2])
	rec.Type = r.word(v[4])
	r.own(rec, out.id, v[1], v[3], v[5])
	rec.Unordered = rec.Key == ""
	rec.ContentType = r.word(v[6])
	store.DecodeHeaders(v[7], rec)
	rec.CreatedAt = pgTime(v[8])
	out.marker = expiry.Unmark(rec)
	if v[9] == nil { // hashing the key here is several times cheaper than in the server
		rec.Lane = outrider.Lane(rec.Key)
	} else {
		rec.Lane = int(binary.BigEndian.Uint16(v[9]))
	}
	out.later = v[10][0] == 1
	if v[11] != nil {
		rec.AvailableAt = pgTime(v[11])
	}
	out.size = int(binary.BigEndian.Uint32(v[12]))
	out.large = v[13] == nil && out.size > 0
	out.erased = v[13] == nil && !out.large && expiry.Erased(rec.ContentType)
	out.size += max(0, len(v[2])+len(v[3])+len(v[4])+len(v[5])+len(v[6])+len(v[7])-outrider.SmallTexts)
	if v[13] != nil {
		rec.Payload = append(make([]byte, 0, len(v[13])), v[13]...)
	}
	return v[14:], nil
}

// own sets the texts that are a row's own. They are one piece of memory: with
// each by itself a drain spends a tenth of its time on them.
func (r *reader) own(rec *outrider.Record, row int64, id, aggregate, key []byte) {
	b := strconv.AppendInt(r.text[:0], row, 10)
	atID := len(b)
	b = appendUUID(b, id)
	atAggregate := len(b)
	b = append(b, aggregate...)
	atKey := len(b)
	same := bytes.Equal(key, aggregate)
	if !same {
		b = append(b, key...)
	}
	r.text = b
	text := string(b)
	rec.Row, rec.ID, rec.AggregateID, rec.Key = text[:atID], text[atID:atAggregate], text[atAggregate:atKey], text[atKey:]
	if same {
		rec.Key = rec.AggregateID
	}
}

func pgTime(b []byte) time.Time {
	us := int64(binary.BigEndian.Uint64(b))
	switch us {
	case 1<<63 - 1, -1 << 63: // infinity, -infinity
		return time.Time{}
	}
	return time.UnixMicro(us + pgEpoch).UTC()
}

func appendUUID(to, id []byte) []byte {
	from := 0
	for _, end := range [...]int{4, 6, 8, 10, 16} {
		if from > 0 {
			to = append(to, '-')
		}
		to = hex.AppendEncode(to, id[from:end])
		from = end
	}
	return to
}

// rows reads a result, behind what b holds, until that exceeds limit bytes: what
// comes behind is not for the same claim, and rows whose texts are large are not
// to be in memory by the thousand. hint is how many may come.
func (r *reader) rows(res pgx.Rows, b *batch, limit, hint int) error {
	defer res.Close()
	for res.Next() {
		if b.more = b.bytes > limit; b.more {
			break
		}
		row := b.add(hint)
		if _, err := r.scan(res, row); err != nil {
			return err
		}
		b.bytes += row.size
	}
	res.Close() // reads over the rest
	return res.Err()
}

// inlineLimit returns the size up to which a payload is read with its row.
func inlineLimit(p store.ClaimParams) int { return max(p.MaxBytes/p.MaxRecords, 4<<10) }

// countFitting returns how many rows fit in a number of bytes. The first one always does.
func countFitting(rows []row, limit int) int {
	sum := 0
	for i := range rows {
		sum += rows[i].size
		if sum > limit && i > 0 {
			return i
		}
	}
	return len(rows)
}

func bytesOf(rows []row) int {
	sum := 0
	for i := range rows {
		sum += rows[i].size
	}
	return sum
}

// number reads a binary int4 or int8.
func number(b []byte) int64 {
	if len(b) == 4 {
		return int64(int32(binary.BigEndian.Uint32(b)))
	}
	return int64(binary.BigEndian.Uint64(b))
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
