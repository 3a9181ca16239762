// Package deliverylog stores what became of the events of each settled claim, for all SQL
// stores. A row covers up to 1,024 row IDs. See docs/internals/delivery-records.md.
package deliverylog

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// blockIDs is the size of the aligned range of IDs that contains a record. A lookup can
// therefore start at the beginning of its block. It is part of the stored format.
const blockIDs = 1024

func blockStart(id int64) int64 { return id &^ (blockIDs - 1) }

// The letters of the column marks.
const (
	markAbsent          = '.'
	markConfirmed       = 'c'
	markFiltered        = 'f'
	markNotDelivered    = 'n'
	markUnknown         = 'u'
	markUnknownFiltered = 'x'
	markLaterFiltered   = 'g'
	markWithdrawn       = 'w'
)

// withdrawn cancels one earlier store.DeliveryUnknown of its relay. Read returns neither.
const withdrawn store.Delivery = "withdrawn"

// Withdrawal returns the outcome that Records needs for an event of store.CommitParams.Unsent.
func Withdrawal() *store.Outcome { return &store.Outcome{Attempted: withdrawn} }

// applyWithdrawals takes the records of one event, oldest first.
func applyWithdrawals(records []store.DeliveryRecord) []store.DeliveryRecord {
	kept := records[:0]
	for _, r := range records {
		if r.Delivery != withdrawn {
			kept = append(kept, r)
			continue
		}
		for i, earlier := range slices.Backward(kept) {
			if earlier.Delivery == store.DeliveryUnknown && earlier.Relay == r.Relay {
				kept = slices.Delete(kept, i, i+1)
				break
			}
		}
	}
	return kept
}

func markOf(o *store.Outcome) byte {
	switch {
	case o.State == store.Published && !o.Filtered:
		return markConfirmed
	case o.State == store.Published && o.Attempted == store.DeliveryUnknown:
		return markUnknownFiltered
	case o.State == store.Published && o.Attempted == store.DeliveryNotRecorded:
		return markLaterFiltered
	case o.State == store.Published:
		return markFiltered
	case o.Attempted == store.DeliveryUnknown:
		return markUnknown
	case o.Attempted == store.DeliveryNone:
		return markNotDelivered
	case o.Attempted == withdrawn:
		return markWithdrawn
	}
	return markAbsent
}

// deliveriesOf returns nothing for a letter of a later release.
func deliveriesOf(mark byte) []store.Delivery {
	switch mark {
	case markConfirmed:
		return []store.Delivery{store.DeliveryConfirmed}
	case markFiltered:
		return []store.Delivery{store.DeliveryFiltered}
	case markNotDelivered:
		return []store.Delivery{store.DeliveryNone}
	case markUnknown:
		return []store.Delivery{store.DeliveryUnknown}
	case markUnknownFiltered:
		return []store.Delivery{store.DeliveryUnknown, store.DeliveryFiltered}
	case markLaterFiltered:
		return []store.Delivery{store.DeliveryNotRecorded, store.DeliveryFiltered}
	case markWithdrawn:
		return []store.Delivery{withdrawn}
	}
	return nil
}

// Record is a row of the table, without the columns that describe the commit.
type Record struct {
	FirstID int64 `json:"first_id"`
	Nonce   int64 `json:"nonce"`
	LastID  int64 `json:"last_id"`
	// Row is set if the row ID is not an integer. FirstID and LastID are then its hash.
	Row   string `json:"-"`
	Marks string `json:"marks"`
	// CreatedFrom and CreatedTo bound the creation times of the events, or are both 0.
	CreatedFrom int64 `json:"-"`
	CreatedTo   int64 `json:"-"`
	// Fingerprints is the value of that column, or nil.
	Fingerprints []byte `json:"-"`
}

// position is where the records of a row are stored.
type position struct {
	id  int64
	row string // see Record.Row
}

func (t *Table) positionOf(row string) position {
	if id, err := strconv.ParseInt(row, 10, 64); err == nil && !t.TextIDs {
		return position{id: id}
	}
	h := fnv.New64a()
	h.Write([]byte(row))
	return position{id: int64(h.Sum64() >> 2), row: store.CleanText(row)}
}

type markedEvent struct {
	position
	mark    byte
	created int64
	index   int // among the outcomes
}

// Records returns the rows that record n outcomes, or none if the table cannot be written.
func (t *Table) Records(n int, outcome func(i int) (*outrider.Record, *store.Outcome)) []Record {
	return t.FingerprintedRecords(n, outcome, nil)
}

// FingerprintedRecords is like Records. If the table has the column, it adds the fingerprints of the
// finished events. fingerprint may be nil.
func (t *Table) FingerprintedRecords(n int, outcome func(i int) (*outrider.Record, *store.Outcome), fingerprint func(i int) Fingerprint) []Record {
	if !t.writable.Load() {
		return nil
	}
	events := make([]markedEvent, 0, n)
	for i := range n {
		rec, o := outcome(i)
		if mark := markOf(o); mark != markAbsent {
			events = append(events, markedEvent{t.positionOf(rec.Row), mark, t.createdMicros(rec.CreatedAt), i})
		}
	}
	slices.SortFunc(events, func(a, b markedEvent) int { return cmp.Compare(a.id, b.id) })
	var records []Record
	for len(events) > 0 {
		n := 1
		for n < len(events) && sameRecord(&events[n-1], &events[n]) {
			n++
		}
		record := newRecord(events[:n])
		if fingerprint != nil && t.HasFingerprints() {
			record.Fingerprints = t.encodeFingerprints(events[:n], fingerprint)
		}
		records, events = append(records, record), events[n:]
	}
	return records
}

func sameRecord(a, b *markedEvent) bool {
	return a.row == "" && b.row == "" && a.id != b.id && blockStart(a.id) == blockStart(b.id)
}

// newRecord encodes events of one block, in ascending order.
func newRecord(events []markedEvent) Record {
	first := &events[0]
	r := Record{FirstID: first.id, Nonce: rand.Int64(), Row: first.row, CreatedFrom: first.created, CreatedTo: first.created}
	var marks []byte
	for i := 0; i < len(events); {
		n := 1
		for i+n < len(events) && events[i+n].mark == events[i].mark && events[i+n].id == events[i].id+int64(n) {
			n++
		}
		if i > 0 {
			marks = appendRun(marks, markAbsent, events[i].id-events[i-1].id-1)
		}
		marks = appendRun(marks, events[i].mark, int64(n))
		i += n
	}
	for i := range events {
		r.CreatedFrom, r.CreatedTo = min(r.CreatedFrom, events[i].created), max(r.CreatedTo, events[i].created)
	}
	r.LastID, r.Marks = events[len(events)-1].id, string(marks)
	return r
}

// appendRun writes the length of a run before its letter, unless it is 1.
func appendRun(marks []byte, mark byte, n int64) []byte {
	if n == 0 {
		return marks
	}
	if n > 1 {
		marks = strconv.AppendInt(marks, n, 10)
	}
	return append(marks, mark)
}

// eachMark calls visit for the IDs of the record's events.
func (r *Record) eachMark(visit func(id int64, mark byte)) {
	var offset, n int64
	for _, c := range []byte(r.Marks) {
		if c >= '0' && c <= '9' {
			n = min(n*10+int64(c-'0'), blockIDs)
			continue
		}
		for end := min(offset+max(n, 1), blockIDs); offset < end; offset++ {
			if c != markAbsent {
				visit(r.FirstID+offset, c)
			}
		}
		n = 0
	}
}
