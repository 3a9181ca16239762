package query

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

const (
	// separateTypes is the number of types of outbox_tasks that get their own ranges.
	separateTypes = 32
	// rangeHead is the number of rows that are read of a range after countCap is reached, to find the oldest task.
	rangeHead = 100
)

// countPendingTasks counts pending tasks in the order of the index on their due time. If there are more
// than countCap, it counts the due ones by their ranges of that index, so that scheduled tasks do not hide them.
func (c *counter) countPendingTasks(ctx context.Context) error {
	o, d := c.snap.o, &c.total
	order := o.IndexOrder(append([]string{o.Status.Column}, o.DueKey...)...)
	rows, err := c.snap.entries(ctx, o.Records.Bare, o.ByDue+` where `+o.Where.Pending+order+indexLimit(o), countCap+1)
	capped := len(rows) > countCap
	for i := range rows[:min(len(rows), countCap)] {
		if !capped || rows[i].entry.State != store.Pending {
			c.add(&rows[i])
		}
	}
	if err != nil || !capped {
		return err
	}
	d.Scheduled.Estimate, d.Waiting.Estimate = true, true
	ranges, err := c.dueRanges(ctx)
	for i := 0; err == nil && i < len(ranges); i++ {
		err = c.countDue(ctx, ranges[i])
	}
	return err
}

// countDue adds the tasks of a range that are due.
func (c *counter) countDue(ctx context.Context, r countedRange) error {
	o, d := c.snap.o, &c.total
	limit := int(max(countCap-d.Pending.N, rangeHead))
	rows, err := c.snap.entries(ctx, o.Records.Bare, r.from()+indexLimit(o), r.With(limit+1)...)
	for i := range rows[:min(len(rows), limit)] {
		if rows[i].entry.State == store.Pending {
			c.add(&rows[i])
		}
	}
	if err != nil || len(rows) <= limit {
		return err
	}
	if !o.NativeTasks { // otherwise, other types have their own ranges
		c.stopAt(&rows[limit])
	}
	rest, err := countBeyond(ctx, o, r, int64(limit))
	d.Pending = d.Pending.Add(rest)
	return err
}

// dueRanges returns the ranges of the tasks that are due. The index of outbox_tasks has them for each type.
func (c *counter) dueRanges(ctx context.Context) (ranges []countedRange, _ error) {
	o := c.snap.o
	var delay time.Duration
	if o.DelaysInClaimedAt() {
		delay = o.RetryDelay("")
		for _, other := range o.RetryDelays {
			delay = min(delay, other)
		}
	}
	add := func(types string, args ...any) {
		for _, where := range o.Where.DueTasks(delay) {
			ranges = append(ranges, countedRange{Range: mapping.Range{Table: o.ByDue, Where: where + types, Args: args}, order: o.IndexOrder(o.DueKey...)})
		}
	}
	if !o.NativeTasks {
		add(``)
		return ranges, nil
	}
	last, others := "", ` and task_type >= ?`
	for range separateTypes {
		err := o.DB.Row(ctx, []any{&last}, `select task_type from `+o.ByDue+` where `+o.Where.Pending+others+` order by task_type limit 1`, last)
		if errors.Is(err, sql.ErrNoRows) {
			return ranges, nil
		} else if err != nil {
			return nil, err
		}
		add(` and task_type = ?`, last)
		others = ` and task_type > ?`
	}
	add(others, last)
	return ranges, nil
}
