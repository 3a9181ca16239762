package memstore

import "time"

// Expire makes the sessions that joined with ttl, and their leases, expire now.
func Expire(s *Store, ttl time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.cfg.Now()
	for _, ss := range s.sessions {
		if ss.params.TTL == ttl {
			ss.seen = now.Add(-ttl)
		}
	}
	for _, d := range s.destinations {
		for _, l := range d.leases {
			if l.owner != nil && l.owner.params.TTL == ttl {
				l.expires = now
			}
		}
	}
}
