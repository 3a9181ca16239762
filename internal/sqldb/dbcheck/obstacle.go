package dbcheck

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// Together, these limit the time to a finding to five seconds.
const (
	probeInterval = 1500 * time.Millisecond
	probeTimeout  = 3 * time.Second
)

// The codes of obstacles.
const (
	TableLocked = "table-locked"
	Unreachable = "database-unreachable"
)

// Obstacle is a locked table or a server that does not respond. As an error, it has its fix as a hint.
type Obstacle struct {
	Code, Message string
	// BlocksReads is false for a lock that delays only writes.
	BlocksReads bool
}

func (o *Obstacle) Error() string { return o.Message }

// Guard runs work, which reads table and Outrider's own tables. If that is slow, Guard probes the
// server on another connection. It cancels work only if it finds an Obstacle, and then returns that.
func (s Server) Guard(ctx context.Context, table string, work func(context.Context) error) error {
	if s.DB == nil || s.Dialect == outrider.SQLite { // SQLite's readers do not wait
		return work(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var obstacle error
	var probing sync.WaitGroup
	probing.Go(func() {
		for obstacle == nil && ctxtime.Sleep(ctx, probeInterval) {
			if err := s.Probe(ctx, table); errors.As(err, new(*Obstacle)) {
				obstacle = err
			}
		}
		cancel()
	})
	err := work(ctx)
	cancel()
	if probing.Wait(); obstacle != nil {
		return obstacle
	}
	return err
}

// Probe returns an Obstacle to reading table, or the error of a connection that fails. It returns
// nil if the server responds, and if all connections are in use.
func (s Server) Probe(ctx context.Context, table string) error {
	if pool := s.DB.Stats(); pool.MaxOpenConnections > 0 && pool.InUse >= pool.MaxOpenConnections {
		return nil // it would wait for the pool, not for the server
	}
	// The work that is being guarded can hold the only connection for background work.
	limited, cancel := context.WithTimeout(connpool.As(ctx, connpool.Delivery), ctxtime.Limit(probeTimeout))
	defer cancel()
	if err := s.DB.PingContext(limited); errors.Is(err, connpool.ErrBusy) {
		return nil
	} else if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return outrider.WithHint(&Obstacle{Unreachable, fmt.Sprintf("the database server did not respond within %v", ctxtime.Limit(probeTimeout)), true},
			"check that the server is running and can be reached; relays and workers reconnect automatically")
	} else if err != nil {
		return err
	}
	err := s.CheckLocks(limited, table)
	if lock, ok := errors.AsType[*Obstacle](err); ok && lock.BlocksReads {
		return err
	}
	return nil
}
