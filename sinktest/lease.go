package sinktest

import (
	"fmt"
	"sync/atomic"

	"github.com/outrider-dev/outrider/sink"
)

func testLeaseExpired(s *suite) { s.expireLeaseAfter(0) }

func testLeaseExpiresDuringBatch(s *suite) { s.expireLeaseAfter(10) }

// expireLeaseAfter publishes a batch whose lease is valid for the given number
// of checks. At most that many messages may be sent. After the lease is renewed,
// the others must arrive once and in order.
func (s *suite) expireLeaseAfter(checks int) {
	if !s.checksLease {
		s.Skip("needs Harness.ChecksLease")
	}
	s.open()
	var made atomic.Int64
	s.leaseValid = func() bool { return made.Add(1) <= int64(checks) }
	ms := s.many(30, 2)
	var unsent []sink.Message
	for i, r := range s.publish(ms...) {
		if r.Status != sink.Delivered {
			s.want(fmt.Sprint("message ", i), r, sink.NotSent, sink.ClassHeld)
			unsent = append(unsent, ms[i])
		}
	}
	if sent := len(ms) - len(unsent); sent > checks {
		s.Fatalf("%d messages were sent, want at most %d", sent, checks)
	}
	s.leaseValid = nil
	s.wantDelivered(s.publish(unsent...))
	s.wantArrived(s.Place, ms)
}
