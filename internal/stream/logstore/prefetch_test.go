package logstore

import (
	"slices"
	"testing"
	"time"
)

func TestRecentEventsServeOnlyCompleteRanges(t *testing.T) {
	t.Parallel()
	var recent recentEvents
	add := func(after, upTo int64, positions ...int64) {
		b := recentBatch{after: after, upTo: upTo}
		for _, pos := range positions {
			r := row{eventRef: eventRef{pos: pos}}
			r.rec.Payload = []byte("x")
			b.rows = append(b.rows, r)
		}
		recent.add(b)
	}
	expect := func(after, upTo int64, limit int, now time.Duration, want ...int64) {
		t.Helper()
		rows, ok := recent.read(after, upTo, limit, nil, now)
		var got []int64
		for _, r := range rows {
			if got = append(got, r.pos); string(r.rec.Payload) != "x" {
				t.Errorf("an earlier reader has changed the payload at %d", r.pos)
			}
			r.rec.Payload[0] = 'y'
		}
		if ok != (want != nil) || !slices.Equal(got, want) {
			t.Errorf("(%d, %d]: got %v, %t; want %v", after, upTo, got, ok, want)
		}
	}
	add(10, 30, 20, 30)
	add(30, 50, 40, 50)
	expect(10, 50, 9, 0, 20, 30, 40, 50)
	expect(20, 40, 9, 0, 30, 40)
	expect(20, 50, 1, 0, 30)
	expect(9, 50, 9, 0)
	expect(10, 51, 9, 0)
	add(51, 60, 60) // a late event has position 51
	expect(40, 60, 9, 0)
	expect(51, 60, 9, recentAge, 60)
	expect(51, 60, 9, recentAge+1)
}
