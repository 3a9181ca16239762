package logstore

import "github.com/outrider-dev/outrider/store"

// Kill ends a session as a crash of its process does. It is for tests.
func Kill(s store.Session) {
	ses, ok := s.(*session)
	if !ok {
		return
	}
	ses.mu.Lock()
	defer ses.mu.Unlock()
	if !ses.left && ses.release != nil {
		ses.release()
	}
	ses.left = true
}

// Writing reports whether a write of a lease is in progress. It is for tests.
func Writing(s store.Session, held store.Lease) bool {
	ses, ok := s.(*session)
	if !ok {
		return false
	}
	l := ses.leases.Get(held)
	if !l.writing.TryLock() {
		return true
	}
	l.writing.Unlock()
	return false
}
