package outridertest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
)

var lookupStatement = regexp.MustCompile(`^SELECT .+ AS result FROM .+? WHERE (?:id = coalesce\(\(SELECT id FROM .+? WHERE task_type = \S+ AND )?(task_id|unique_key|unique_now) = `)

// ScanRow answers the queries of Outbox.FindTask, Outbox.FindTaskByKey and the calls for batches. Any other query is an error.
// A task's Delay counts from this call.
func (r *Recorder) ScanRow(ctx context.Context, dest []any, query string, args ...any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if batchQuery.MatchString(query) {
		return r.scanBatch(dest, query, args)
	}
	m := lookupStatement.FindStringSubmatch(query)
	if m == nil || len(args) == 0 {
		return fmt.Errorf("outridertest: %w", foreignStatement(query))
	}
	value := fmt.Sprint(args[len(args)-1])
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range slices.Backward(r.tasks) {
		if m[1] == "task_id" && t.ID == value || m[1] != "task_id" && t.Type == args[0] && t.Unique == value {
			return scanStatus(dest, t, false)
		}
	}
	for _, t := range slices.Backward(r.canceled) {
		if m[1] == "task_id" && t.ID == value {
			return scanStatus(dest, t, true)
		}
	}
	return sql.ErrNoRows
}

// scanStatus assigns the columns of a task that has had no attempt.
func scanStatus(dest []any, t outrider.Task, canceled bool) error {
	now, state := time.Now(), outrider.TaskQueued
	if t.Delay > 0 {
		t.AvailableAt = now.Add(t.Delay)
	}
	if canceled {
		state = outrider.TaskCanceled
	} else if t.AvailableAt.After(now) {
		state = outrider.TaskScheduled
	}
	var due any
	if !t.AvailableAt.IsZero() {
		due = t.AvailableAt.UnixMicro()
	}
	values := []any{t.ID, string(state), int64(0), due, nil, nil}
	for i, to := range dest {
		scanner, ok := to.(sql.Scanner)
		if !ok || len(dest) != len(values) {
			return errors.New("outridertest: the destinations are not those of an Outbox")
		}
		if err := scanner.Scan(values[i]); err != nil {
			return err
		}
	}
	return nil
}
