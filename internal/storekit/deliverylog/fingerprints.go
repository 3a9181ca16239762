package deliverylog

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/store"
)

// The column fingerprints starts with Table.Format. One Fingerprint follows for each finished event
// of the record, in the order of the row IDs. All numbers are big-endian.
const (
	formatSize      = 8
	fingerprintSize = 12
)

// Fingerprint identifies the message that a row held when it was finished.
type Fingerprint struct {
	// Content is a hash of the message's columns.
	Content int64
	// EventID is a hash of the row's event ID.
	EventID uint32
}

// finishes reports whether a letter stands for an event that was confirmed or filtered out.
func finishes(mark byte) bool {
	return mark == markConfirmed || mark == markFiltered || mark == markUnknownFiltered || mark == markLaterFiltered
}

// encodeFingerprints returns nil if none of the events is finished.
func (t *Table) encodeFingerprints(events []markedEvent, fingerprint func(i int) Fingerprint) []byte {
	data := make([]byte, 0, formatSize+fingerprintSize*len(events))
	data = binary.BigEndian.AppendUint64(data, uint64(t.Format))
	for i := range events {
		if finishes(events[i].mark) {
			f := fingerprint(events[i].index)
			data = binary.BigEndian.AppendUint64(data, uint64(f.Content))
			data = binary.BigEndian.AppendUint32(data, f.EventID)
		}
	}
	if len(data) == formatSize {
		return nil
	}
	return data
}

// decodeFingerprint returns the nth fingerprint of a record. It returns nil if the record has none
// in the table's format.
func (t *Table) decodeFingerprint(r *Record, n int) *Fingerprint {
	start := formatSize + n*fingerprintSize
	if len(r.Fingerprints) < start+fingerprintSize || int64(binary.BigEndian.Uint64(r.Fingerprints)) != t.Format {
		return nil
	}
	data := r.Fingerprints[start:]
	return &Fingerprint{Content: int64(binary.BigEndian.Uint64(data)), EventID: binary.BigEndian.Uint32(data[8:])}
}

// HasFingerprints reports whether the table has the optional column fingerprints, as of the last
// Check or Trim.
func (t *Table) HasFingerprints() bool { return t.fingerprinted.Load() }

// Finish is an occasion on which a row was confirmed or filtered out.
type Finish struct {
	Confirmed bool
	SettledAt time.Time
	// SameCreation is false if the record is about a row with another creation time.
	SameCreation bool
	// Fingerprint is nil if none was stored, or if it was stored in another Table.Format.
	Fingerprint *Fingerprint
}

// Finishes returns the finishes of each entry's row ID, oldest first. It takes no round trip to
// check the table, unless the previous call has failed.
func (t *Table) Finishes(ctx context.Context, c Conn, entries []store.Entry) ([][]Finish, error) {
	found := make([][]Finish, len(entries))
	if err := t.Check(ctx, c); err != nil || !t.readable.Load() {
		return found, err
	}
	wanted := t.positionsOf(entries)
	scan := func(row override.Row) error {
		var r Record
		var settled int64
		if err := row.Scan(&r.FirstID, &r.Row, &r.Marks, &r.CreatedFrom, &r.CreatedTo, &settled, &r.Fingerprints); err != nil {
			return err
		}
		n := 0
		r.eachMark(func(id int64, mark byte) {
			if !finishes(mark) {
				return
			}
			for _, i := range wanted[position{id, r.Row}] {
				found[i] = append(found[i], Finish{Confirmed: mark == markConfirmed, SettledAt: time.UnixMicro(settled).UTC(),
					SameCreation: t.describes(&r, entries[i].CreatedAt), Fingerprint: t.decodeFingerprint(&r, n)})
			}
			n++
		})
		return nil
	}
	fingerprints := `null`
	if t.HasFingerprints() {
		fingerprints = `fingerprints`
	}
	for _, s := range t.lookups(`first_id, row_id, marks, created_from, created_to, settled_at, `+fingerprints, wanted) {
		if err := c(ctx, scan, t.bind(s.Query), s.Args...); err != nil {
			t.Invalidate()
			return nil, fmt.Errorf("read delivery records: %w", err)
		}
	}
	for _, list := range found {
		slices.SortFunc(list, func(a, b Finish) int { return a.SettledAt.Compare(b.SettledAt) })
	}
	return found, nil
}
