package query

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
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
	due, later, err := dueRanges(ctx, o)
	missed := !o.NativeTasks || len(later) == separateTypes
	for i := 0; err == nil && i < len(later); i++ {
		var more bool
		more, err = c.countNextDue(ctx, later[i])
		missed = missed || more
	}
	d.Scheduled.Estimate, d.Waiting.Estimate = missed, missed
	backlog := newTaskBacklog(c.snap)
	for i := 0; err == nil && i < len(due); i++ {
		err = c.countDue(ctx, due[i], backlog)
	}
	if err == nil && len(backlog.ranges) > 0 {
		err = backlog.complete(ctx, c.queues)
		d.Pending = c.queues.total()
	}
	return err
}

// countNextDue adds the first tasks of a range that are not due, unless they were counted. Retries are usually among them.
func (c *counter) countNextDue(ctx context.Context, r countedRange) (more bool, _ error) {
	rows, err := c.snap.entries(ctx, c.snap.o.Records.Bare, r.from()+indexLimit(c.snap.o), r.With(rangeHead)...)
	for i := range rows {
		if _, counted := c.unfinished[rows[i].Key]; rows[i].entry.State != store.Pending && !counted {
			c.add(&rows[i])
		}
	}
	return len(rows) == rangeHead, err
}

// firstTasks returns the value of DestinationStatus.FirstTasks.
func (c *counter) firstTasks() (first []store.TaskRow) {
	if d := &c.total; d.Pending.N+d.Waiting.N+d.Scheduled.N < countCap {
		return nil
	}
	listed := map[store.State]int{}
	for _, key := range slices.Sorted(maps.Keys(c.unfinished)) {
		state := c.unfinished[key]
		if listed[state]++; listed[state] <= store.MaxRows {
			first = append(first, store.TaskRow{Row: c.snap.o.Keys.RowID(key), State: state})
		}
	}
	return first
}

// countDue adds the tasks of a range that are due. It leaves a long range of outbox_tasks to backlog.
func (c *counter) countDue(ctx context.Context, r countedRange, backlog *taskBacklog) error {
	o, d := c.snap.o, &c.total
	limit := int(max(countCap-d.Pending.N, rangeHead))
	rows, err := c.snap.entries(ctx, o.Records.Bare, r.from()+indexLimit(o), r.With(limit+1)...)
	long := len(rows) > limit
	for i := range rows[:min(len(rows), limit)] {
		if rows[i].entry.State != store.Pending {
			continue
		}
		if c.add(&rows[i]); long && o.NativeTasks {
			c.queues.add(rows[i].queue, -1) // backlog counts it again
		}
	}
	if err != nil || !long {
		return err
	}
	if o.NativeTasks { // other types have their own ranges
		backlog.ranges = append(backlog.ranges, r)
		return nil
	}
	c.stopAt(&rows[limit])
	rest, err := countBeyond(ctx, o, r, int64(limit))
	d.Pending = d.Pending.Add(rest)
	return err
}

// dueRanges returns the ranges of the tasks that are due. The index of outbox_tasks has them for each type,
// and so also has a range of the later tasks of each.
func dueRanges(ctx context.Context, o *state.Outbox) (ranges, later []countedRange, _ error) {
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
		return ranges, later, nil
	}
	last, others := "", ` and task_type >= ?`
	for range separateTypes {
		err := o.DB.Row(ctx, []any{&last}, `select task_type from `+o.ByDue+` where `+o.Where.Pending+others+` order by task_type limit 1`, last)
		if errors.Is(err, sql.ErrNoRows) {
			return ranges, later, nil
		} else if err != nil {
			return nil, nil, err
		}
		add(` and task_type = ?`, last)
		where := o.Where.Pending + ` and task_type = ? and ` + o.Times.Compare(o.NextAttempt, `>`, 0)
		later = append(later, countedRange{Range: mapping.Range{Table: o.ByDue, Where: where, Args: []any{last}}, order: o.IndexOrder(o.DueKey...)})
		others = ` and task_type > ?`
	}
	add(others, last)
	return ranges, later, nil
}

// firstPending returns the part after FROM of a query for the pending rows that claims would take first. A long
// backlog of outbox_tasks would be sorted for that, so the query then has the first due tasks of each type.
func firstPending(ctx context.Context, o *state.Outbox) (from string, args []any, err error) {
	var n int
	if o.NativeTasks {
		order := o.IndexOrder(append([]string{o.Status.Column}, o.DueKey...)...)
		err = o.DB.Row(ctx, []any{&n}, `select count(*) from (select 1 as one from `+o.ByDue+` where `+o.Where.Pending+order+indexLimit(o)+`) counted`, countCap)
	}
	if err != nil || n < countCap {
		from, args = o.Where.FirstPending(mapping.PendingQuery{}, store.DiagnosisSample)
		return from, args, err
	}
	var keys []mapping.SortKey
	due, _, err := dueRanges(ctx, o)
	for i := 0; err == nil && i < len(due); i++ {
		var first []mapping.SortKey
		first, err = o.Keys.Select(o.DB.With(ctx), due[i].from()+indexLimit(o), due[i].With(store.DiagnosisSample/len(due))...)
		keys = append(keys, first...)
	}
	r := o.Keys.Range(keys, o.Where.Pending)
	return r.From(), r.Args, err
}
