package state

import "testing"

// failTurn checks that only w can begin a turn, and lets that turn fail.
func failTurn(t *testing.T, q *LockWaiters, w, other *LockWaiter) {
	t.Helper()
	if q.BeginTurn(other) != 0 {
		t.Fatal("another waiter has the turn")
	}
	if got := q.BeginTurn(w); got != LockTurn {
		t.Fatalf("may wait for %v, want %v", got, LockTurn)
	}
	if q.BeginTurn(other) != 0 {
		t.Fatal("two waiters have a turn")
	}
	q.EndTurn(w, true)
}

func TestNewLockWaiterPrecedesLongLockedRows(t *testing.T) {
	var q LockWaiters
	var old, untried, recent LockWaiter
	q.Join(&old)
	failTurn(t, &q, &old, &recent)
	q.Join(&untried)
	q.Join(&recent)
	q.Leave(&old)
	q.Join(&old)
	failTurn(t, &q, &recent, &untried)
	failTurn(t, &q, &untried, &old)
	failTurn(t, &q, &old, &recent)
}

// A renewal leaves the queue long before all other waiters have had their turns.
func TestLockWaiterKeepsItsPlaceWhileItIsAway(t *testing.T) {
	var q LockWaiters
	var renewal, outcome LockWaiter
	q.Join(&outcome)
	q.Join(&renewal)
	for range 5 {
		failTurn(t, &q, &renewal, &outcome)
		q.Leave(&renewal)
		failTurn(t, &q, &outcome, &renewal)
		q.Join(&renewal)
	}
}
