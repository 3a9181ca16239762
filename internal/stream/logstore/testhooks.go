package logstore

import "github.com/outrider-dev/outrider/store"

// Tests of other packages reach these methods through interface assertions on a store.Session.

// Kill ends the session as a crash of its process does.
func (b *member) Kill() {
	if b.markLeft() && b.lock != nil {
		b.lock.Release()
	}
}

// LoseAnswer makes the next write commit and then report an ambiguous result.
func (b *member) LoseAnswer(lose bool) { b.loseAnswer.Store(lose) }

// Writing reports whether a write of a lease is in progress.
func (ses *session) Writing(held store.Lease) bool {
	l := ses.leases.Get(held)
	if !l.writing.TryLock() {
		return true
	}
	l.writing.Unlock()
	return false
}
