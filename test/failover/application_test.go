//go:build linux

package failover

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// event has a number that no server assigns, so it stays unique in a failover. The numbers of a key ascend.
type event struct{ n, key int }

// keysPerWriter is the number of keys that each writer has for itself, so that their transactions do not overlap.
const keysPerWriter = 12

// application writes each event and its ledger entry in one transaction.
type application struct {
	t       *testing.T
	source  source
	seed    uint64
	primary atomic.Pointer[server]
	last    atomic.Int64
}

func (a *application) transact(s *server, key int, open time.Duration, commit bool) (event, error) {
	e := event{int(a.last.Add(1)), key}
	tx, err := s.app.BeginTx(a.t.Context(), nil)
	if err != nil {
		return e, err
	}
	defer tx.Rollback()
	for _, statement := range []string{a.source.insert(e), fmt.Sprintf("insert into ledger values (%d, %d)", e.n, e.key)} {
		if _, err := tx.Exec(statement); err != nil {
			return e, err
		}
	}
	time.Sleep(open)
	if !commit {
		return e, nil
	}
	return e, tx.Commit()
}

// write commits events on a server, one at a time.
func (a *application) write(s *server, count int) (events []event) {
	a.t.Helper()
	random := rand.New(rand.NewPCG(a.seed, uint64(a.last.Load())))
	for range count {
		e, err := a.transact(s, random.IntN(keysPerWriter), 0, true)
		check(a.t, err)
		events = append(events, e)
	}
	return events
}

// startLoad writes about 20 events per second to the primary, with late commits and rollbacks. It slows down
// while the receiver is far behind, so that a slow machine can catch up.
func (a *application) startLoad(arrived func() int) (stop func()) {
	var writers sync.WaitGroup
	var stopped atomic.Bool
	var committed atomic.Int64
	for writer := 1; writer <= 2; writer++ {
		writers.Go(func() {
			random := rand.New(rand.NewPCG(a.seed, uint64(writer)))
			for ; !stopped.Load(); time.Sleep(50 * time.Millisecond) {
				if int(committed.Load())-arrived() > 100 {
					time.Sleep(2 * time.Second)
				}
				// Writes fail while there is no primary. The ledger shows which ones committed.
				key, open, commit := writer*keysPerWriter+random.IntN(keysPerWriter), time.Duration(random.IntN(100))*time.Millisecond, random.IntN(10) > 0
				if _, err := a.transact(a.primary.Load(), key, open, commit); err == nil && commit {
					committed.Add(1)
				}
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		writers.Wait()
	}
	a.t.Cleanup(stop)
	return stop
}

// ledger returns the events that a server has committed.
func (a *application) ledger(s *server) (events []event) {
	a.t.Helper()
	rows, err := s.app.Query("select n, event_key from ledger order by n")
	check(a.t, err)
	defer rows.Close()
	for rows.Next() {
		var e event
		check(a.t, rows.Scan(&e.n, &e.key))
		events = append(events, e)
	}
	check(a.t, rows.Err())
	return events
}
