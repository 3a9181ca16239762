package archive

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"time"

	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/store"
)

// checksum counts and hashes the bytes written to it.
type checksum struct {
	hash  hash.Hash
	bytes int64
}

func newChecksum() *checksum { return &checksum{hash: sha256.New()} }

func (c *checksum) Write(p []byte) (int, error) {
	c.bytes += int64(len(p))
	return c.hash.Write(p)
}

func (c *checksum) sum() string { return hex.EncodeToString(c.hash.Sum(nil)) }

// summarizer computes a Summary. It hashes events without using an encoder, so
// verification fails if an encoder loses data.
type summarizer struct {
	summary Summary
	hash    hash.Hash
	buffer  hashInput
	headers sortedMap[string]
	states  sortedMap[store.State]
	columns sortedMap[*string]
}

func newSummarizer() *summarizer { return &summarizer{hash: sha256.New()} }

// observe returns a function that adds an event to the summary and passes it to next.
func (s *summarizer) observe(ctx context.Context, next func(store.Retained) error) func(store.Retained) error {
	return func(e store.Retained) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		s.summary.Events++
		s.summary.Rows.add(record.Escape(e.Record.Row))
		s.summary.IDs.add(record.Escape(e.Record.ID))
		s.summary.Created.add(record.FormatTime(e.Record.CreatedAt))
		s.buffer = s.buffer[:0]
		s.buffer.addIdentity(&e)
		s.addDetails(&e)
		s.hash.Write(s.buffer)
		return next(e)
	}
}

func (s *summarizer) result() Summary {
	s.summary.EventsSHA256 = hex.EncodeToString(s.hash.Sum(nil))
	return s.summary
}

func (s *summarizer) check(want Summary) error {
	if s.result() != want {
		return fmt.Errorf("%w: the decoded events differ from the manifest", ErrCorrupt)
	}
	return nil
}

// identity is equal for copies of one event. IDs are not enough: applications can
// repeat an event ID, and a table can reuse the ID of a deleted row.
func identity(source string, e store.Retained) [16]byte {
	var b hashInput
	b.addStrings(source)
	b.addIdentity(&e)
	sum := sha256.Sum256(b)
	return [16]byte(sum[:16])
}

// hashInput is the canonical form of an event. It is part of format version 1.
type hashInput []byte

func (b *hashInput) addIdentity(e *store.Retained) {
	r := &e.Record
	b.addStrings(r.ID, r.Row, r.AggregateType, r.AggregateID, r.Type)
	b.addTime(r.CreatedAt)
	b.addBool(r.Payload != nil)
	b.addInts(int64(len(r.Payload)))
	*b = append(*b, r.Payload...)
}

func (s *summarizer) addDetails(e *store.Retained) {
	b, r := &s.buffer, &e.Record
	b.addStrings(r.Key, r.ContentType, r.Traceparent)
	b.addBool(r.Unordered)
	b.addTime(r.AvailableAt)
	b.addInts(int64(r.Lane), r.Sequence.Page, r.Sequence.Pos, int64(r.Attempts), int64(r.Starts), int64(r.Waited))
	addMap(b, &s.headers, r.Headers, func(v string) { b.addStrings(v) })
	addMap(b, &s.states, e.States, func(v store.State) { b.addStrings(v.String()) })
	addMap(b, &s.columns, e.Columns, func(v *string) {
		b.addBool(v != nil)
		if v != nil {
			b.addStrings(*v)
		}
	})
}

func addMap[V any](b *hashInput, sorted *sortedMap[V], m map[string]V, addValue func(V)) {
	b.addInts(int64(len(m)))
	sorted.load(m)
	for i, key := range sorted.keys {
		b.addStrings(key)
		addValue(sorted.values[i])
	}
}

func (b *hashInput) addInts(values ...int64) {
	for _, v := range values {
		*b = binary.AppendVarint(*b, v)
	}
}

func (b *hashInput) addStrings(values ...string) {
	for _, v := range values {
		b.addInts(int64(len(v)))
		*b = append(*b, v...)
	}
}

func (b *hashInput) addTime(t time.Time) { b.addInts(t.Unix(), int64(t.Nanosecond())) }

func (b *hashInput) addBool(v bool) {
	if v {
		b.addInts(1)
	} else {
		b.addInts(0)
	}
}
