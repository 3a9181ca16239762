package task

import (
	"context"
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
// Only the scheduler's goroutine uses it.
type suspects struct {
	admitted int  // the suspects that have not been settled
	alone    *job // one of them, or nil

	resumeAt time.Time     // the end of the latest pause of claims
	unused   time.Duration // by how much that pause has ended early
}

// soloStart delays an attempt that runs alone.
type soloStart struct {
	othersEnded chan struct{}
	latest      time.Time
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
	j.admitted = true
	s.admitted++
	if !j.runsAlone() {
		return
	}
	length := min(maxClaimPause, s.unused+time.Since(s.resumeAt)/pauseRatio)
	s.alone, s.resumeAt, s.unused = j, time.Now().Add(length), 0
	j.solo = &soloStart{make(chan struct{}, 1), time.Now().Add(min(length/2, time.Until(j.Until)/4))}
}

// exclusive reports whether no suspect can start. A handler that ignores its timeout excludes none.
func (s *suspects) exclusive() bool {
	return s.alone != nil && time.Since(s.alone.solo.latest) < s.alone.Timeout
}

// claimPause returns how long no task may be claimed.
func (s *suspects) claimPause() time.Duration { return max(0, time.Until(s.resumeAt)) }

// settled records the end of a task, and reports whether others have waited for it.
func (s *suspects) settled(j *job) bool {
	if j.admitted {
		s.admitted--
	}
	if j != s.alone {
		return false
	}
	s.alone, s.unused = nil, s.claimPause()
	s.resumeAt = s.resumeAt.Add(-s.unused)
	return true
}

// startIfAlone starts the attempt that runs alone, if it is the only one of the unsettled tasks.
func (s *suspects) startIfAlone(unsettled int) {
	if s.alone == nil || unsettled > 1 {
		return
	}
	select {
	case s.alone.solo.othersEnded <- struct{}{}:
	default:
	}
}

// wait returns when the attempt can start, or ctx has ended.
func (s *soloStart) wait(ctx context.Context) {
	select {
	case <-s.othersEnded:
	case <-time.After(time.Until(s.latest)):
	case <-ctx.Done():
	}
}
