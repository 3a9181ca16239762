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

// attemptLog records who runs a task, and why its attempts failed. It needs state.Steering, and otherwise writes nothing.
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
	if o := l.o; o.Steering.Detected() {
		change.Set("started_at", o.Times.NowPlus(o.ClaimedAt, `0`)).Set("worker", `?`, l.worker).
			Set("max_attempts", `?`, sql.NullInt32{Int32: int32(min(limit, 1<<31-1)), Valid: limit > 0}). //nolint:gosec // it is within the range
			Set("cancel_requested_at", `null`)
	}
}

// addFailure adds the error of the attempt that has just ended.
func (l attemptLog) addFailure(t *state.Tx, c *claim, change *state.Change, class, message string) error {
	return l.add(t, c, change, l.o.Now(), store.AttemptError{Class: class, Message: message})
}

// addInterruption adds the run that the worker's shutdown has just ended.
func (l attemptLog) addInterruption(t *state.Tx, c *claim, change *state.Change) error {
	return l.add(t, c, change, l.o.Now(), store.AttemptError{Class: string(sink.ClassStopped), Interrupted: true,
		Message: "the worker stopped before the handler had ended; this used no attempt"})
}

// addCrash adds the attempt whose claim has expired.
func (l attemptLog) addCrash(t *state.Tx, c *claim, change *state.Change) error {
	return l.add(t, c, change, l.o.Times.Micros(l.o.ClaimedAt), store.AttemptError{Class: string(sink.ClassWorkerDied), Message: "the worker crashed or its claim expired"})
}

// add appends to the errors of a locked row. ended is an expression for microseconds.
func (l attemptLog) add(t *state.Tx, c *claim, change *state.Change, ended string, entry store.AttemptError) error {
	o := l.o
	if !o.Steering.Detected() {
		return nil
	}
	entry.Message = state.Truncate(store.CleanText(entry.Message), store.MaxMessage)
	var earlier string
	var from, to sql.NullInt64
	in, args := o.Keys.In(c.keys())
	err := t.Row([]any{&earlier, &entry.Attempt, &entry.Worker, &from, &to}, `select coalesce(errors, ''), attempts, coalesce(worker, ''), `+
		o.Times.WallMicros(o.ClaimedAt, `started_at`)+`, `+ended+` from `+o.ByID+` where `+in, args...)
	if err != nil || entry.Attempt == 0 { // the attempt belongs to a task that has been replaced
		return err
	}
	entry.StartedAt, entry.EndedAt = timeOf(from), timeOf(to)
	lines := slices.Collect(strings.Lines(earlier))
	var text strings.Builder
	text.WriteString(strings.Join(lines[max(0, len(lines)+1-store.MaxAttemptErrors):], ""))
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(entry)
	change.Set("errors", `?`, text.String())
	return err
}

func timeOf(micros sql.NullInt64) time.Time {
	if !micros.Valid {
		return time.Time{}
	}
	return time.UnixMicro(micros.Int64).UTC()
}
