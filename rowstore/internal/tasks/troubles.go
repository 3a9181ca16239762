package tasks

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// ReportTroubles implements store.Tasks.
func (q *Queue) ReportTroubles(ctx context.Context, troubles map[*store.Task]store.TaskTrouble, lifetime time.Duration) error {
	byRow := map[mapping.SortKey]state.Trouble{}
	for task, trouble := range troubles {
		c, err := claimOf(task)
		if err != nil {
			return err
		}
		trouble.Type, trouble.Worker = task.Type, q.recorder.attempts.worker
		report := state.Trouble{TaskTrouble: trouble}
		if trouble.SlotFreed {
			report.Fence = hashFence(fmt.Sprint(c.fence))
		}
		if byRow[c.row.Key].Kind == "" { // the withdrawal for an earlier claim must not hide a report
			byRow[c.row.Key] = report
		}
	}
	return q.o.Background.Write(connpool.As(ctx, connpool.Background), func(t *state.Tx) error { return q.o.Troubles.Put(t, byRow, lifetime) })
}

// hashFence returns the form in which a report identifies a claim, which is never 0.
func hashFence(fence string) int64 { return mapping.HashText(fence) | 1 }
