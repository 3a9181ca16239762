package myorder

import (
	"database/sql"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Manual leaves Check, Retire and Sweep to the test, except at the first poll and during a stall.
func (s *Sequencer) Manual() {
	s.every = intervals{check: time.Hour, retire: time.Hour, urgentRetire: time.Hour, sweep: time.Hour}
}

// Eager runs all periodic work at every poll.
func (s *Sequencer) Eager() { s.every = intervals{} }

// Cost returns the cost of polling the gaps.
func (v View) Cost() int { return v.gaps.cost() }

// RowsRead returns the number of index reads on the connection of s.
func (s *Sequencer) RowsRead(t *testing.T) (total int64) {
	t.Helper()
	err := s.db.On(t.Context(), s.conn.conn).Rows(func(r *sql.Rows) error {
		var name string
		var n int64
		err := r.Scan(&name, &n)
		total += n
		return err
	}, `show session status where variable_name in ('Handler_read_key', 'Handler_read_next')`)
	if err != nil {
		t.Fatal(err)
	}
	return total
}

// ShowRunning returns the number of running statements according to SHOW PROCESSLIST.
func ShowRunning(q sqldb.Querier) (int, error) {
	a, err := showActivity(q, nil)
	return len(a.running), err
}
