package storetest

import "time"

// progress counts first deliveries and final outcomes. Redeliveries and retries
// do not count, so a store that repeats the same work makes no progress.
func (l *Ledger) progress() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, e := range l.events {
		for _, p := range e.position {
			n += min(p.delivered, 1)
			if p.over {
				n++
			}
		}
	}
	return n
}

// stallTimer measures the time since a ledger last recorded progress. Waits use
// it instead of a deadline, which a slow machine could exceed.
type stallTimer struct {
	ledger *Ledger
	seen   int
	since  time.Time
}

func newStallTimer(l *Ledger) *stallTimer {
	return &stallTimer{ledger: l, seen: l.progress(), since: time.Now()}
}

func (s *stallTimer) elapsed() time.Duration {
	if n := s.ledger.progress(); n > s.seen {
		s.seen, s.since = n, time.Now()
	}
	return time.Since(s.since)
}
