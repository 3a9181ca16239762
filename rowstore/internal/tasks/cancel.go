package tasks

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// StopRequests implements store.Tasks. It reads the requests for all running tasks, so that its statement does not grow with their number.
func (q *Queue) StopRequests(ctx context.Context, tasks []*store.Task) ([]*store.Task, error) {
	o := q.o
	if !o.NativeTasks {
		return nil, nil
	}
	var owner sql.NullString
	fences, scanner := map[mapping.SortKey]any{}, o.Keys.Scanner()
	dest := scanner.Dest(&owner)
	err := o.Background.Rows(ctx, func(r *sql.Rows) error {
		err := r.Scan(dest...)
		fences[scanner.Key()], _ = cutReplaced(owner.String)
		return err
	}, `select `+o.Keys.Columns()+`, claimed_by from `+o.ByStatus+` where `+o.Where.Claimed+` and (cancel_requested_at is not null or claimed_by like '%`+stoppedMark+`')`)
	if err == nil {
		err = q.addCanceledMembers(ctx, tasks, fences)
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: read the requests to stop tasks: %w", err)
	}
	return slices.DeleteFunc(slices.Clone(tasks), func(task *store.Task) bool {
		c, err := claimOf(task)
		return err != nil || fences[c.row.Key] != c.fence
	}), nil
}

// addCanceledMembers adds the fences of the tasks whose batches are canceled.
func (q *Queue) addCanceledMembers(ctx context.Context, tasks []*store.Task, fences map[mapping.SortKey]any) error {
	var members []*claim
	for _, task := range tasks {
		if c, err := claimOf(task); err == nil && c.batch != "" {
			members = append(members, c)
		}
	}
	if len(members) == 0 {
		return nil
	}
	return q.o.Background.Read(ctx, func(t *state.Tx) error {
		return queueInCanceledBatch(t, q.o, members, func(c *claim) { fences[c.row.Key] = c.fence })
	})
}
