package task

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// maxClaimPause is the longest pause of claims for an attempt that runs alone. The attempt starts after half
	// of the pause at the latest.
	maxClaimPause = 4 * time.Second
	// pauseRatio is how many times as long as a pause the claims must continue to allow that pause again.
	pauseRatio = 4
	// suspectDelay is how long a suspect that cannot start waits, without a slot, before it is claimed again.
	suspectDelay = 3 * time.Second
)

// suspect reports whether the task has been involved in a crash, of its worker or of its endpoint.
func suspect(t *store.Task) bool { return t.Again || t.LostConnection || t.BadGateway }

// runsAlone reports whether a crash during this attempt would be blamed on the task. Another task may have
// caused the earlier crashes, and must not make this one fail.
func (j *job) runsAlone() bool {
	if j.Again && j.Attempts > j.MaxAttempts {
		return j.Attempts == j.MaxAttempts+1
	}
	return j.BadGateway || j.LostConnection && j.LastAttempt()
}

// suspects keeps other suspects away from an attempt that runs alone, and all other tasks for a few seconds.
//
// A crash does not show which of the running tasks has caused it. Before a task fails for its crashes, it therefore gets one
// attempt for which nothing else can be blamed. Stopping the worker for that whole attempt would let a slow suspect delay every
// other task, so only other suspects wait until it ends. The mutex of the startQueue guards all fields.
type suspects struct {
	admitted int  // the suspects that have not been settled
	alone    *job // one of them, or nil

	resumeAt time.Time     // the end of the latest pause of claims
	unused   time.Duration // by how much that pause has ended early
}

// admit decides whether a claimed task is deferred, runs alone, or runs normally.
func (s *suspects) admit(j *job) {
	if !suspect(j.Task) {
		return
	}
	// Only its expired claim shows that a task is a suspect after a worker's crash, so that task is not deferred
	// for older ones. It is not claimed while exclusive is true.
	if s.exclusive() || j.runsAlone() && !j.Again && s.admitted > 0 {
		j.deferred = true
		return
	}
	j.suspect = true
	s.admitted++
	if !j.runsAlone() {
		return
	}
	length := min(maxClaimPause, s.unused+time.Since(s.resumeAt)/pauseRatio)
	s.alone, s.resumeAt, s.unused = j, time.Now().Add(length), 0
	j.aloneBy = time.Now().Add(min(length/2, time.Until(j.Until)/4))
}

// exclusive reports whether no suspect can start. A handler that ignores its timeout excludes none.
func (s *suspects) exclusive() bool {
	return s.alone != nil && time.Since(s.alone.aloneBy) < s.alone.kind.Timeout
}

// claimPause returns how long no task may be claimed.
func (s *suspects) claimPause() time.Duration { return max(0, time.Until(s.resumeAt)) }

// settled records the end of a task. Further calls for the same task do nothing.
func (s *suspects) settled(j *job) {
	if j.suspect {
		j.suspect = false
		s.admitted--
	}
	if j == s.alone {
		s.alone, s.unused = nil, s.claimPause()
		s.resumeAt = s.resumeAt.Add(-s.unused)
	}
}
