package expiry

import (
	"crypto/sha256"
	"fmt"
	"strconv"

	"github.com/outrider-dev/outrider/store"
)

func newSegment(events []Event, p store.SegmentParams) store.Segment {
	s := store.Segment{Events: int64(len(events)), Periods: p.Periods, Token: token(events, p.Payloads)}
	for _, e := range events {
		s.Rows = append(s.Rows, strconv.FormatInt(e.Row, 10))
	}
	return s
}

// token identifies events and their states. It includes the purpose, so that a
// segment listed for erasure cannot be dropped.
func token(events []Event, payloads bool) string {
	b := strconv.AppendBool(make([]byte, 0, 64*len(events)), payloads)
	for _, e := range events {
		b = strconv.AppendInt(append(b, '\n'), e.Row, 10)
		b = append(strconv.AppendBool(b, e.HasPayload), e.ID...)
		for _, d := range e.Deliveries {
			b = append(append(b, 0, byte(d.State)), d.Destination...)
		}
	}
	return fmt.Sprintf("%x", sha256.Sum256(b))
}

// Rows returns the row IDs of a segment.
func Rows(s store.Segment) ([]int64, error) {
	ids := make([]int64, len(s.Rows))
	for i, row := range s.Rows {
		var err error
		if ids[i], err = strconv.ParseInt(row, 10, 64); err != nil {
			return nil, fmt.Errorf("%q is not a row id", row)
		}
	}
	return ids, nil
}

// AllExpired reports whether there are n events and all of them have expired.
func AllExpired(events []Event, n int, p store.Periods) bool {
	for _, e := range events {
		if !e.Expired(p) {
			return false
		}
	}
	return len(events) == n
}

// Check returns store.ErrSegmentChanged unless the events are still the ones that
// were listed as s, with the given value of SegmentParams.Payloads.
func Check(s store.Segment, events []Event, payloads bool) error {
	if !AllExpired(events, len(s.Rows), s.Periods) || token(events, payloads) != s.Token {
		return store.ErrSegmentChanged
	}
	return nil
}
