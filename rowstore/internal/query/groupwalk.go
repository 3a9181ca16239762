package query

import (
	"context"
	"database/sql"
	"errors"
	"math"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const (
	// A walk reads at most walkPages pages of walkPageRows entries.
	walkPages, walkPageRows = 40, 250
	// It counts up to walkGroupRows entries of a group that a page ends in, and walkCountedRows of all such groups.
	walkGroupRows, walkCountedRows = 5000, 20_000
)

// groupWalk counts the groups of a type in the order of state.ReadyIndex. After each page it continues
// with the next group, so a large group costs no more than walkPageRows and walkGroupRows entries.
type groupWalk struct {
	o        *state.Outbox
	ready    string // the part of a query from the table to the condition on the type
	rowsLeft int64
	found    queueCounts
}

// walkGroups corrects the counts of some types in queues. It removes a type from totals if it has found all of its queues.
func walkGroups(ctx context.Context, o *state.Outbox, types []string, queues queueCounts, totals map[string]store.Count) error {
	const pending, waitUntil = ` where status = 'PENDING' and `, `nullif(available_at, reached_at)`
	w := groupWalk{o: o, ready: o.Quoted + pending + waitUntil + ` is null`, rowsLeft: walkCountedRows}
	unready := o.Quoted + pending + waitUntil + ` is not null and ` + o.Times.Compare(o.NextAttempt, `<=`, 0) + ` order by available_at`
	if o.Kind() == outrider.MySQL {
		from := o.ForceIndex(o.Quoted, state.ReadyIndex) + pending
		w.ready, unready = from+`wait_until is null`, from+`wait_until <= `+o.Now()
	} else if o.Kind() == outrider.SQLite {
		w.ready = o.Quoted + ` indexed by ` + state.ReadyIndex + pending + waitUntil + ` is null`
		unready = o.Quoted + ` indexed by outbox_tasks_timed_idx` + unready[len(o.Quoted):]
	}
	// The index lacks a task whose time has come until a worker has noticed that.
	err := o.DB.Row(ctx, []any{new(int)}, `select 1 from `+unready+indexLimit(o), 1)
	hasAll := errors.Is(err, sql.ErrNoRows)
	if err != nil && !hasAll {
		return err
	}
	for _, taskType := range types[:min(len(types), walkPages)] {
		w.found = queueCounts{}
		ended, err := w.walk(ctx, taskType, max(1, walkPages/len(types)), queues)
		if err != nil {
			return err
		}
		for key, n := range w.found {
			if n.Estimate = n.Estimate || !hasAll; n.Estimate {
				known := queues[key]
				n = store.Count{N: max(n.N, known.N), Estimate: true, Approximate: known.Approximate && known.N > n.N}
			}
			queues[key] = n
		}
		if ended && hasAll {
			assignRest(taskType, queues, totals)
		}
	}
	return nil
}

// assignRest is for a type whose queues are all known. If at most one of their counts is not exact, the type's total determines it.
func assignRest(taskType string, queues queueCounts, totals map[string]store.Count) {
	var open []queueKey
	rest := totals[taskType].N
	for key, n := range queues {
		if key.taskType != taskType {
			continue
		}
		if rest -= n.N; n.Estimate {
			open = append(open, key)
		}
	}
	if len(open) > 1 {
		return
	}
	if len(open) == 1 && rest > 0 {
		queues[open[0]] = queues[open[0]].Add(about(rest))
	}
	delete(totals, taskType)
}

// walk reports whether it has reached the end of the type.
func (w *groupWalk) walk(ctx context.Context, taskType string, pages int, known queueCounts) (ended bool, _ error) {
	ofType := mapping.Range{Where: ` and task_type = ?`, Args: []any{taskType}}
	next, priority := ofType, math.MaxInt16+1
	for withinPriority := false; pages > 0; pages-- {
		last, n, err := w.page(ctx, next, taskType)
		switch {
		case err != nil:
			return false, err
		case n == walkPageRows:
			priority, withinPriority = last.priority, true
			ofPriority := ofType.And(` and priority = ?`, priority)
			next = ofPriority.And(` and group_key < ?`, last.group)
			key := newQueueKey(taskType, last.group, priority)
			if err := w.countGroup(ctx, ofPriority.And(` and group_key = ?`, last.group), key, known[key]); err != nil {
				return false, err
			}
		case withinPriority:
			next, withinPriority = ofType.And(` and priority < ?`, priority), false
		default:
			return true, nil
		}
	}
	return false, nil
}

// page counts the first entries of a range, and returns the last one as it is stored.
func (w *groupWalk) page(ctx context.Context, r mapping.Range, taskType string) (last queueKey, n int, err error) {
	err = w.o.DB.Rows(ctx, func(rows *sql.Rows) error {
		err := rows.Scan(&last.priority, &last.group)
		w.found.add(newQueueKey(taskType, last.group, last.priority), 1)
		n++
		return err
	}, `select priority, group_key from `+w.ready+r.Where+` order by priority desc, group_key desc`+indexLimit(w.o), r.With(walkPageRows)...)
	return last, n, err
}

// countGroup completes the count of the last group of a page, unless it is known to be too large.
func (w *groupWalk) countGroup(ctx context.Context, r mapping.Range, key queueKey, known store.Count) error {
	n, limit := w.found[key].N, min(walkGroupRows, w.rowsLeft)
	w.found[key] = store.Count{N: n, Estimate: true}
	if limit <= n || known.N >= limit && !known.Approximate || known.N > backlogRows*2 {
		return nil
	}
	order := ``
	if w.o.Kind() == outrider.Postgres { // no other index has this order
		order = ` order by available_at nulls first, id`
	}
	err := w.o.DB.Row(ctx, []any{&n}, `select count(*) from (select 1 as one from `+w.ready+r.Where+order+indexLimit(w.o)+`) counted`, r.With(limit)...)
	w.found[key], w.rowsLeft = store.Count{N: n, Estimate: n == limit}, w.rowsLeft-n
	return err
}
