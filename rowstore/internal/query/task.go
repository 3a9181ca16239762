package query

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// taskColumns selects the columns of store.TaskDetails that a table has. The zero value selects none.
type taskColumns struct {
	tasks, native, errors   bool
	queues                  bool   // only the group and the priority, for entryRow.queue
	superseded              string // the condition of state.FailedKeys, if native is set
	wholeResult, longResult bool   // a list has only the start of a result
}

// taskRow has the values of taskColumns. Times are in microseconds.
type taskRow struct {
	worker, group, errors                    sql.NullString
	finishedAt, startedAt, cancelRequestedAt sql.NullInt64
	maxAttempts, priority                    sql.NullInt64
	failedKey, longResult                    sql.NullString
	batch                                    sql.NullString
	superseded, isFailure, failureEnqueued   bool
}

func findTaskColumns(o *state.Outbox, whole bool) taskColumns {
	c := taskColumns{tasks: o.HasWorkers(), native: o.NativeTasks, errors: o.NativeTasks && whole, wholeResult: whole, longResult: whole && o.Rows.HasLongResults()}
	if c.native {
		c.superseded = o.FailedKeys.SupersededSQL()
	}
	return c
}

// selectInto returns a select list that is empty or begins with a comma, and its destinations in r.
func (c taskColumns) selectInto(m *mapping.Mapping, r *taskRow) (list string, dest []any) {
	add := func(expression string, to any) { list, dest = list+`, `+expression, append(dest, to) }
	micros := func(column string) string { // These columns are not mapped.
		if m.Kind() == outrider.Postgres {
			return `case when isfinite(` + m.Qualified(column) + `) then (extract(epoch from ` + m.Qualified(column) + `) * 1000000)::bigint end`
		}
		return m.Qualified(column)
	}
	if c.tasks {
		add(m.Times.Micros(m.PublishedAt), &r.finishedAt)
	}
	if c.native || c.queues {
		add(m.Qualified("group_key"), &r.group)
		add(m.Qualified("priority"), &r.priority)
	}
	if c.native {
		add(m.Qualified("worker"), &r.worker)
		add(m.Qualified("max_attempts"), &r.maxAttempts)
		add(micros("started_at"), &r.startedAt)
		add(micros("cancel_requested_at"), &r.cancelRequestedAt)
		add(m.Qualified(state.FailedKeyColumn), &r.failedKey)
		add(c.superseded, &r.superseded)
		add(m.Qualified("batch"), &r.batch)
		add(m.Qualified(state.FailureColumn)+` is not null`, &r.isFailure) // its text is not masked
		add(m.Qualified("failure_enqueued"), &r.failureEnqueued)
	}
	if c.longResult {
		add(m.Qualified(state.LongResultColumn), &r.longResult)
	}
	if c.errors {
		add(m.Qualified("errors"), &r.errors)
	} else if c.native {
		add(`case when `+m.Qualified("errors")+` like `+state.SnoozeLinePattern+` then `+m.Qualified("errors")+` end`, &r.errors)
	}
	return list, dest
}

// taskDetails describes a task whose entry is complete otherwise.
func (s *snapshot) taskDetails(r *entryRow, status *rowStatus) *store.TaskDetails {
	e, stored := &r.entry, &status.task
	d := &store.TaskDetails{
		Attempt: r.Record.Attempts, MaxAttempts: cmp.Or(r.MaxAttempts, int(stored.maxAttempts.Int64)), Worker: stored.worker.String,
		ClaimedBy: status.claimedBy.String, StartedAt: timeOf(stored.startedAt), DueAt: r.Record.AvailableAt,
		Group: state.GroupOf(stored.group.String), Priority: int(stored.priority.Int64), BehindNewFor: r.behindNewFor,
	}
	if s.o.NativeTasks {
		d.UniqueKey, d.KeyFreed, d.Superseded = e.AggregateID, stored.failedKey.Valid && e.State == store.Failed, stored.superseded
	}
	if d.Batch = stored.batch.String; stored.isFailure {
		d.FailureOf = d.UniqueKey
	}
	if stored.failureEnqueued {
		d.FailureTask = &store.FailureTask{HasRun: true} // until setFailureTasks finds it
	}
	if s.taskColumns.errors {
		_, attempts := state.CutSnoozeLine(stored.errors.String)
		d.Errors, d.UnreadableErrors = parseAttemptErrors(attempts)
	}
	if e.State != store.InHand && d.Attempt == 0 && d.StartedAt.Before(e.CreatedAt) { // these describe a replaced task
		d.Worker, d.StartedAt = "", time.Time{}
	}
	if status.claimedAt.Int64 <= s.now || e.State == store.InHand { // otherwise it stores a delay
		d.ClaimedAt = timeOf(status.claimedAt)
	}
	if e.DueIn > 0 && r.NextAttempt <= s.now {
		d.DueAt = time.UnixMicro(s.now).UTC().Add(e.DueIn)
	} else if r.NextAttempt > 0 {
		d.DueAt = time.UnixMicro(r.NextAttempt).UTC()
	}
	if !s.o.CountsClaims() && (e.State == store.InHand || e.State == store.Published) {
		d.Attempt++
	}
	switch e.State {
	case store.InHand:
		d.CancelRequestedAt, d.StuckAfter = timeOf(stored.cancelRequestedAt), s.o.StuckAfter
		d.ClaimExpired = status.claimedAt.Valid && status.claimedAt.Int64 < s.now-s.o.StuckAfter.Microseconds()
		if s.o.NativeTasks {
			d.Replaced = strings.HasSuffix(d.ClaimedBy, "+")
			d.ClaimedBy = strings.TrimRight(d.ClaimedBy, "+")
		}
	case store.Published:
		d.Attempt, d.FinishedAt = max(d.Attempt, 1), timeOf(stored.finishedAt)
	case store.Discarded:
		d.FinishedAt = timeOf(stored.finishedAt)
	case store.Failed:
		d.FinishedAt = e.LastFailure
	}
	return d
}

// TaskTroubles implements store.TroubleLister.
func (in *Inspector) TaskTroubles(ctx context.Context) ([]store.TaskTrouble, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	troubles, err := in.o.Troubles.List(in.o.DB.With(ctx))
	return troubles, in.wrap("read the troubles of tasks", err)
}

func timeOf(micros sql.NullInt64) time.Time {
	if !micros.Valid {
		return time.Time{}
	}
	return time.UnixMicro(micros.Int64).UTC()
}

// parseAttemptErrors returns the latest valid lines of the column errors, and the number of malformed ones.
func parseAttemptErrors(text string) (attempts []store.AttemptError, malformed int) {
	for line := range strings.Lines(text) {
		var a store.AttemptError
		switch {
		case strings.TrimSpace(line) == "":
		case json.Unmarshal([]byte(line), &a) != nil, a.Class == "" && a.Message == "":
			malformed++
		default:
			attempts = append(attempts, a)
		}
	}
	return attempts[max(0, len(attempts)-store.MaxAttemptErrors):], malformed
}
