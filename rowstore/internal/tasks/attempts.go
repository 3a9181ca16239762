package tasks

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// maxWorkerName is the length of the column worker on MySQL.
const maxWorkerName = 255

// attemptLog records who runs a task, and why its attempts failed. It writes nothing to an adopted table.
type attemptLog struct {
	o      *state.Outbox
	worker string
}

func newAttemptLog(o *state.Outbox) attemptLog {
	host, _ := os.Hostname() // without it, the process ID still distinguishes workers
	return attemptLog{o, state.Truncate(store.CleanText(fmt.Sprintf("%s-%d", host, os.Getpid())), maxWorkerName)}
}

// addStart adds the start of an attempt to a claim. limit is 0 if the number of attempts is unknown.
func (l attemptLog) addStart(change *state.Change, limit int) {
	if o := l.o; o.NativeTasks {
		change.Set("started_at", o.Times.NowPlus(o.ClaimedAt, `0`)).Set("worker", `?`, l.worker).
			Set("max_attempts", `?`, sql.NullInt32{Int32: int32(min(limit, 1<<31-1)), Valid: limit > 0}). //nolint:gosec // it is within the range
			Set("cancel_requested_at", `null`)
	}
}

// storedAttempt is the running attempt of a locked row. The methods of the zero value add nothing.
type storedAttempt struct {
	number                int // 0 if the attempt belongs to a task that has been replaced
	worker, earlierErrors string
	started, renewed, now sql.NullInt64 // microseconds, by the database's clock
}

// queue queues a query that calls found with the attempt of each task.
func (l attemptLog) queue(t *state.Tx, claims []*claim, found func(*claim, storedAttempt)) error {
	o := l.o
	if !o.NativeTasks || len(claims) == 0 {
		return nil
	}
	var a storedAttempt
	scan := scanByRow(o.Mapping, claims, found, &a, &a.earlierErrors, &a.number, &a.worker, &a.started, &a.renewed, &a.now)
	in, args := o.Keys.In(keysOf(claims))
	return t.Queue(scan, `select `+o.Keys.Columns()+`, coalesce(errors, ''), attempts, coalesce(worker, ''), `+o.Times.WallMicros(o.ClaimedAt, `started_at`)+`, `+
		o.Times.Micros(o.ClaimedAt)+`, `+o.Now()+` from `+o.ByID+` where `+in, args...)
}

// addFailure adds the error of the attempt that has just ended.
func (a storedAttempt) addFailure(change *state.Change, outcome store.Outcome) error {
	return a.add(change, a.now, store.AttemptError{Class: outcome.Class, Message: outcome.Message, Unanswered: outcome.Unanswered})
}

// addInterruption adds the run that the worker's shutdown has just ended.
func (a storedAttempt) addInterruption(change *state.Change, outcome store.Outcome) error {
	return a.add(change, a.now, store.AttemptError{Class: string(sink.ClassStopped), Interrupted: true, Unanswered: outcome.Unanswered,
		Message: "the worker stopped before the handler had ended; this used no attempt"})
}

// addCrash adds the attempt whose claim has expired. If that attempt already has its crash, the claim
// belonged to an extra attempt that had not started.
func (a storedAttempt) addCrash(change *state.Change) error {
	var last store.AttemptError
	lines := strings.TrimSpace(a.earlierErrors)
	if json.Unmarshal([]byte(lines[strings.LastIndexByte(lines, '\n')+1:]), &last) == nil && last.Attempt == a.number && last.Class == string(sink.ClassWorkerDied) {
		return nil
	}
	return a.add(change, a.renewed, store.AttemptError{Class: string(sink.ClassWorkerDied), Message: "the worker crashed or its claim expired"})
}

// addSnooze counts the snooze that has just ended the run. It ignores those before waitingSince,
// which belong to the task before its replay or replacement.
func (a storedAttempt) addSnooze(change *state.Change, message string, waitingSince time.Time) error {
	if a.number == 0 {
		return nil
	}
	now := timeOf(a.now)
	line, attempts := state.CutSnoozeLine(a.earlierErrors)
	if line == nil || line.Failures != a.number-1 || line.Snooze.LastAt.Before(waitingSince) {
		line = &state.SnoozeLine{Snooze: store.Snooze{Since: now}, Failures: a.number - 1}
	}
	line.Snooze.Count++
	line.Snooze.LastAt, line.Snooze.Message = now, state.Truncate(store.CleanText(message), store.MaxMessage)
	encoded, err := json.Marshal(line)
	change.Set("errors", `?`, string(encoded)+"\n"+attempts)
	return err
}

// add appends to the errors of the row. Only an interruption keeps the record of its snoozes.
func (a storedAttempt) add(change *state.Change, ended sql.NullInt64, entry store.AttemptError) error {
	if a.number == 0 {
		return nil
	}
	entry.Message = state.Truncate(store.CleanText(entry.Message), store.MaxMessage)
	entry.Attempt, entry.Worker, entry.StartedAt, entry.EndedAt = a.number, a.worker, timeOf(a.started), timeOf(ended)
	_, attempts := state.CutSnoozeLine(a.earlierErrors)
	lines := slices.Collect(strings.Lines(attempts))
	var text strings.Builder
	if entry.Interrupted {
		text.WriteString(strings.TrimSuffix(a.earlierErrors, attempts))
	}
	text.WriteString(strings.Join(lines[max(0, len(lines)+1-store.MaxAttemptErrors):], ""))
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(entry)
	change.Set("errors", `?`, text.String())
	return err
}

func timeOf(micros sql.NullInt64) time.Time {
	if !micros.Valid {
		return time.Time{}
	}
	return time.UnixMicro(micros.Int64).UTC()
}
