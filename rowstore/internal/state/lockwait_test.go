package state

import (
	"testing"
	"time"
)

func TestNewLockWaiterPrecedesLongLockedRows(t *testing.T) {
	var q LockWaiters
	var old, recent LockWaiter
	fail := func(w, other *LockWaiter, want time.Duration) {
		t.Helper()
		if got := q.BeginTurn(w); got != want {
			t.Fatalf("may wait for %v, want %v", got, want)
		}
		if q.BeginTurn(other) != 0 {
			t.Fatal("two waiters have a turn")
		}
		q.EndTurn(w, true)
	}
	q.Join(&old)
	for i := range longLocked {
		fail(&old, &recent, minLockWait<<i)
	}
	q.Join(&recent)
	q.Leave(&old)
	q.Join(&old)
	for i := range longLocked {
		fail(&recent, &old, minLockWait<<i)
	}
	fail(&old, &recent, maxLockWait)
	fail(&recent, &old, maxLockWait)
}
