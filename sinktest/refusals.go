package sinktest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

// testMixedRefusals checks that the messages reported as delivered are exactly those that the
// destination holds, when it accepts some and refuses others at the same time. Only a message whose
// result is Unknown may or may not have arrived, as when a refusal makes a Kafka client restart.
func testMixedRefusals(s *suite) {
	if s.Refusing == nil {
		s.Skip("the destination has no target that refuses messages")
	}
	refusing := s.Refusing(s.T)
	s.open()
	ms := make([]sink.Message, 1000)
	for i := range ms {
		ms[i] = s.message(fmt.Sprint("key-", i), fmt.Sprint(i))
		if i%10 == 9 {
			ms[i].To = refusing
		}
	}

	delivered, unknown := map[string][]sink.Message{}, map[string]bool{}
	for i, r := range s.publish(ms...) {
		switch r.Status {
		case sink.Delivered:
			delivered[ms[i].To] = append(delivered[ms[i].To], ms[i])
		case sink.Unknown:
			unknown[ms[i].ID] = true
		case sink.Reject:
			s.Errorf("message %d failed permanently, although the refusal is temporary: %v", i, r.Err)
		}
	}
	s.Logf("%d messages were delivered to the accepting target, and %d results are unknown", len(delivered[s.Place]), len(unknown))
	s.ignoreArrivals(unknown)
	if n := len(delivered[refusing]); n > 0 {
		s.Logf("%d of %d messages to the refusing target were reported as delivered", n, len(ms)/10)
		s.wantArrived(refusing, delivered[refusing])
	}
	if len(delivered[refusing]) == len(ms)/10 {
		s.Error("no message was refused")
	}
	if len(delivered[s.Place])+len(unknown) == 0 {
		s.Error("no message was sent to the target that accepts them")
	}
	s.wantArrived(s.Place, delivered[s.Place])
}

// ignoreArrivals makes Read omit the messages with these IDs.
func (s *suite) ignoreArrivals(ids map[string]bool) {
	read := s.Read
	s.Read = func(t *testing.T, target string, n int) []Arrived {
		t.Helper()
		return slices.DeleteFunc(read(t, target, n), func(a Arrived) bool { return ids[a.ID] })
	}
}
