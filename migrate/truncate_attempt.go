package migrate

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// truncateAttempt numbers the transactions of Truncate, from 1. Several can be necessary, because
// workers and applications lock the same tables, in any order.
type truncateAttempt int

// briefAttempts is the number of attempts with a short lock timeout on PostgreSQL.
const briefAttempts = 20

// setLockTimeout returns a statement for PostgreSQL. A brief attempt releases its locks before
// deadlock_timeout, by default one second, after which the server could abort the other transaction.
// Later attempts wait long enough for slow transactions to end, and for the server to cancel an autovacuum.
func (a truncateAttempt) setLockTimeout() string {
	if a <= briefAttempts {
		return "set local lock_timeout = '100ms'"
	}
	return "set local lock_timeout = '5s'"
}

// lockOrder alternates the direction, because a busy client that uses the opposite order would defeat
// every attempt. It starts in reverse, because a worker's claim locks a state table before outbox_tasks.
func (a truncateAttempt) lockOrder(tables []string) []string {
	order := slices.Clone(tables)
	if a%2 == 1 {
		slices.Reverse(order)
	}
	return order
}

// retries reports whether another attempt follows after err. A lock timeout on MySQL is never brief, so it is final.
func (a truncateAttempt) retries(err error) bool {
	if sqldb.IsDeadlock(err) {
		return a < lockAttempts
	}
	return a <= briefAttempts && sqldb.SQLState(err) == "55P03"
}
