package sinktest

import (
	"fmt"

	"github.com/outrider-dev/outrider/sink"
)

// testMixedRefusals checks that the messages reported as delivered are exactly those that the
// destination holds, when it accepts some and refuses others at the same time.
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

	delivered := map[string][]sink.Message{}
	for i, r := range s.publish(ms...) {
		switch r.Status {
		case sink.Delivered:
			delivered[ms[i].To] = append(delivered[ms[i].To], ms[i])
		case sink.Reject:
			s.Errorf("message %d failed permanently, although the refusal is temporary: %v", i, r.Err)
		}
	}
	if n := len(delivered[refusing]); n > 0 {
		s.Logf("%d of %d messages to the refusing target were reported as delivered", n, len(ms)/10)
		s.wantArrived(refusing, delivered[refusing])
	}
	if len(delivered[s.Place]) == 0 || len(delivered[refusing]) == len(ms)/10 {
		s.Error("the results do not include both deliveries and refusals")
	}
	s.wantArrived(s.Place, delivered[s.Place])
}
