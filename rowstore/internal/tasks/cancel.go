package tasks

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// cancelPoll is how long all running tasks share the result of one query.
const cancelPoll = time.Second

// cancellations finds the running tasks that an operator or the application has asked to stop.
type cancellations struct {
	o *state.Outbox

	mu     sync.Mutex
	fences map[mapping.SortKey]string // of the claims with a request; replaced by each poll
	polled time.Time
}

// CancelRequested implements store.TaskCanceler.
func (c *cancellations) CancelRequested(ctx context.Context, task *store.Task) (bool, error) {
	claimed, err := claimOf(task)
	if err != nil || !c.o.NativeTasks {
		return false, err
	}
	c.mu.Lock()
	fences, due := c.fences, time.Since(c.polled) >= cancelPoll
	if due {
		c.polled = time.Now()
	}
	c.mu.Unlock()
	if due {
		if fences, err = c.poll(ctx); err != nil {
			return false, fmt.Errorf("rowstore: read the requests to cancel tasks: %w", err)
		}
	}
	return fences[claimed.row.Key] == claimed.fence, nil
}

func (c *cancellations) poll(ctx context.Context) (map[mapping.SortKey]string, error) {
	o := c.o
	if present, err := o.Steering.Present(ctx); !present {
		return nil, err
	}
	var owner sql.NullString
	fences, scanner := map[mapping.SortKey]string{}, o.Keys.Scanner()
	dest := scanner.Dest(&owner)
	err := o.Background.Rows(ctx, func(r *sql.Rows) error {
		err := r.Scan(dest...)
		fences[scanner.Key()], _ = cutReplaced(owner.String)
		return err
	}, `select `+o.Keys.Columns()+`, claimed_by from `+o.ByStatus+` where `+o.Where.Claimed+` and cancel_requested_at is not null`)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fences = fences
	return fences, nil
}
