package retention

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const (
	// windowRows is the number of rows that one call of Segments examines. A larger window
	// would occupy the database for longer than the deletion of a batch does.
	windowRows = 2000

	// Values of SegmentPage.Next. A pass lists rows by ID, time or block, and then partitions.
	rowCursor       = "row:"   // followed by an ID in hexadecimal
	timeCursor      = "time:"  // followed by a timePosition
	blockCursor     = "block:" // followed by a blockRange
	partitionCursor = "partitions"

	// payloadToken starts the token of a segment that was listed for erasure.
	payloadToken = "payloads:"
)

// page examines the next window of rows.
func (x *expiry) page(t *state.Tx, p store.SegmentParams) (store.SegmentPage, error) {
	sequential := x.Builtin || x.IDColumn.Class == sqldb.Integer && len(x.OrderColumns) == 0
	if sequential || strings.HasPrefix(p.After, rowCursor) {
		return x.pageByID(t, p)
	}
	if p.Quick && !strings.HasPrefix(p.After, blockCursor) {
		index, err := findTimeIndex(t, x.Mapping, x.shortestPeriod())
		if err != nil {
			return store.SegmentPage{}, err
		}
		if index != nil {
			return x.pageByTime(t, p, index)
		}
	}
	h, err := x.findHeap(t)
	if err != nil {
		return store.SegmentPage{}, err
	}
	if h != nil {
		return x.pageByBlock(t, p, h)
	}
	if strings.HasPrefix(p.After, timeCursor) || strings.HasPrefix(p.After, blockCursor) {
		p.After = "" // the index was dropped during the pass, or the table has shrunk
	}
	return x.pageByID(t, p)
}

// pageByTime examines the next candidates of an index.
func (x *expiry) pageByTime(t *state.Tx, p store.SegmentParams, index *timeIndex) (page store.SegmentPage, err error) {
	keys, next, err := index.candidates(t, p.After)
	if err != nil {
		return page, err
	}
	var rows []agedRow
	if len(keys) > 0 {
		in, args := x.Keys.In(keys)
		if rows, err = x.aged(t, in, args, ``); err != nil {
			return page, err
		}
	}
	page = x.newPage(rows, next, p.Limit)
	page.Transient = true
	return page, nil
}

// pageByID examines the rows with the next IDs.
func (x *expiry) pageByID(t *state.Tx, p store.SegmentParams) (page store.SegmentPage, err error) {
	where, args, next, err := x.window(t, p.After)
	if err != nil {
		return page, err
	}
	rows, err := x.aged(t, where, args, ``)
	if err != nil {
		return page, err
	}
	// The IDs of Outrider's tables follow creation times, and a quick pass assumes that of all integers.
	chronological := x.Builtin || p.Quick && x.IDColumn.Class == sqldb.Integer
	if chronological && len(rows) == 0 && next != "" { // a window of recent rows ends the pass
		var more bool
		err := t.Row([]any{&more}, `select exists (select 1 from `+x.from+` where `+where+` and `+
			x.Times.Micros(cmp.Or(x.CreatedAt, x.PublishedAt, x.ClaimedAt))+` not between `+x.cutoff()+` and `+x.Now()+`)`, args...)
		if err != nil || !more {
			return page, err
		}
	}
	return x.newPage(rows, next, p.Limit), nil
}

// newPage divides the expired rows into segments of up to limit rows, and counts the needed ones.
func (x *expiry) newPage(rows []agedRow, next string, limit int) store.SegmentPage {
	page := store.SegmentPage{Next: next, Kept: map[string]int64{}}
	for _, r := range rows {
		if r.state == store.Unchanged {
			page.Needed++
		}
		if r.keptBy != "" {
			page.Kept[r.keptBy]++
		}
	}
	if page.Kept[outsideWhere] > 0 && x.OutsideWhere == "" {
		page.Undecided = mapping.ErrOutsideWhere
	}
	if limit <= 0 || limit > store.MaxRows {
		limit = store.MaxRows
	}
	for chunk := range slices.Chunk(slices.DeleteFunc(rows, func(r agedRow) bool { return !r.expired }), limit) {
		page.Segments = append(page.Segments, x.segment(chunk))
	}
	return page
}

// window returns the condition for the windowRows rows after a cursor, and the next cursor.
func (x *expiry) window(t *state.Tx, cursor string) (where string, args []any, next string, err error) {
	id := x.Qualified(x.ID)
	where = id + ` is not null`
	if cursor != "" {
		encoded, isRow := strings.CutPrefix(cursor, rowCursor)
		text, err := hex.DecodeString(encoded)
		after, ok := x.Keys.ParseListedID(string(text))
		if !isRow || err != nil || !ok {
			return "", nil, "", fmt.Errorf("%q is not a position in this table", cursor)
		}
		where, args = id+` > ?`, []any{after}
	}
	last, err := x.Keys.Select(t, fmt.Sprintf(`%s where %s order by %s limit 1 offset %d`, x.from, where, id, windowRows-1), args...)
	if err != nil || len(last) == 0 {
		return where, args, "", err
	}
	end := x.Keys.ID(last[0])
	if next = rowCursor + hex.EncodeToString([]byte(rowid.Format(end))); next == cursor { // possible on SQLite
		return "", nil, "", fmt.Errorf("id: column %s holds values that are not of type %s", x.ID, x.IDColumn.Type)
	}
	return where + ` and ` + id + ` <= ?`, append(args, end), next, nil
}

// segment describes expired rows. Its token is a hash of their revisions, and a digit for the state of each.
func (x *expiry) segment(rows []agedRow) store.Segment {
	s := store.Segment{Events: int64(len(rows)), Periods: x.periods, Rows: make([]string, len(rows))}
	revisions, states := make([]byte, 0, 96*len(rows)), make([]byte, len(rows))
	for i, r := range rows {
		s.Rows[i], states[i] = x.Keys.RowID(r.key), '0'+byte(r.state)
		revisions = strconv.AppendBool(hex.AppendEncode(revisions, []byte(r.key)), r.expired)
		revisions = append(revisions, r.revision...)
	}
	if s.Token = fmt.Sprintf("%x %s", sha256.Sum256(revisions), states); x.erasure != nil {
		s.Token = payloadToken + s.Token
	}
	return s
}

// listedRow is a row as Segments found it.
type listedRow struct {
	text  string // of the ID
	id    any
	state store.State
}

// listedRows decodes a segment. The states come from its token, so lockSegment accepts no others.
func listedRows(keys *mapping.Keys, s store.Segment) ([]listedRow, error) {
	_, digits, _ := strings.Cut(s.Token, " ")
	if len(digits) != len(s.Rows) {
		return nil, store.ErrSegmentChanged
	}
	rows := make([]listedRow, len(s.Rows))
	for i, text := range s.Rows {
		id, ok := keys.ParseListedID(text)
		if !ok {
			return nil, store.ErrSegmentChanged
		}
		rows[i] = listedRow{text, id, store.State(digits[i] - '0')}
	}
	return rows, nil
}

// lockSegment locks the rows of a segment. It returns ErrSegmentChanged if they are not as they
// were listed, or if another transaction has locked one.
func (x *expiry) lockSegment(t *state.Tx, s store.Segment) ([]mapping.SortKey, error) {
	var ids []any
	for _, text := range s.Rows {
		if id, ok := x.Keys.ParseListedID(text); ok {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 || len(ids) > store.MaxRows {
		return nil, store.ErrSegmentChanged
	}
	in, args := x.Keys.InIDs(ids)
	rows, err := x.aged(t, in, args, t.SkipLocked())
	if err == nil && (len(rows) != len(s.Rows) || x.segment(rows).Token != s.Token) {
		return nil, store.ErrSegmentChanged
	}
	return keysOf(rows), err
}
