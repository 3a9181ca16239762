package expiry

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

func newSegment(events []Event, p store.SegmentParams) store.Segment {
	s := store.Segment{Events: int64(len(events)), Periods: p.Periods, Token: token(events, p.Payloads)}
	s.Rows = make([]string, len(events))
	for i, e := range events {
		s.Rows[i] = strconv.FormatInt(e.Row, 10)
	}
	return s
}

// token identifies events and their states. It includes the purpose, so that a
// segment listed for erasure cannot be dropped.
//
// The first line is a hash. Each further line describes consecutive events with equal
// states: their number, followed by a state and a quoted name for each destination.
func token(events []Event, payloads bool) string {
	b := strconv.AppendBool(make([]byte, 0, 64*len(events)), payloads)
	for _, e := range events {
		b = strconv.AppendInt(append(b, '\n'), e.Row, 10)
		b = append(strconv.AppendBool(b, e.HasPayload), e.ID...)
	}
	text := fmt.Appendf(nil, "%x", sha256.Sum256(b))
	for len(events) > 0 {
		first, n := events[0].Deliveries, 1
		for n < len(events) && slices.EqualFunc(first, events[n].Deliveries, sameState) {
			n++
		}
		text = fmt.Appendf(text, "\n%d", n)
		for _, d := range first {
			text = fmt.Appendf(text, "\t%d %q", d.State, d.Destination)
		}
		events = events[n:]
	}
	return string(text)
}

func sameState(a, b Delivery) bool { return a.Destination == b.Destination && a.State == b.State }

// ListedStates returns the states with which the rows of a segment were listed, in order.
// Rows can share a map. Check accepts no other states.
func ListedStates(s store.Segment) ([]map[string]store.State, error) {
	out := make([]map[string]store.State, 0, len(s.Rows))
	for _, line := range strings.Split(s.Token, "\n")[1:] {
		fields := strings.Split(line, "\t")
		n, err := strconv.Atoi(fields[0])
		if err != nil || n > len(s.Rows) {
			return nil, store.ErrSegmentChanged
		}
		states := make(map[string]store.State, len(fields)-1)
		for _, field := range fields[1:] {
			var d Delivery
			if _, err := fmt.Sscanf(field, "%d %q", &d.State, &d.Destination); err != nil {
				return nil, store.ErrSegmentChanged
			}
			states[d.Destination] = d.State
		}
		for range n {
			out = append(out, states)
		}
	}
	if len(out) != len(s.Rows) {
		return nil, store.ErrSegmentChanged
	}
	return out, nil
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
