package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

func snoozes(e *store.Entry) bool { return e.Task != nil && e.Task.Snooze != nil }

// adoptsTasks reports whether a table of tasks is an adopted one.
func (c ServiceConfig) adoptsTasks() bool { return c.Table != "outbox_tasks" }

// mayHideSnooze reports whether a task of an adopted table may have been snoozed. Such a table stores only the delay.
func (c ServiceConfig) mayHideSnooze(e *store.Entry) bool {
	return e.Task != nil && c.adoptsTasks() && (e.State == store.Scheduled || e.State == store.Pending && !e.Task.ClaimedAt.IsZero())
}

// SnoozeText returns how often and when the task was snoozed, and the handler's message, such as
// "8 times, first 2m05s ago and last 3s ago: the job is running". It is empty if Snooze is nil.
func (d *TaskDetails) SnoozeText() string {
	s := d.Snooze
	if s == nil {
		return ""
	}
	text := words.Relative(s.LastAt)
	if s.Count > 1 {
		text = fmt.Sprintf("%d times, first %s and last %s", s.Count, words.Relative(s.Since), text)
	}
	message := strings.TrimLeft(strings.TrimPrefix(s.Message, cause.HandlerDeferred), ": ")
	if message = strings.Join(strings.Fields(message), " "); message != "" {
		text += ": " + message
	}
	return text
}

// snoozeSentence begins with a space, unless it is empty.
func snoozeSentence(t *TaskDetails) string {
	if t.Snooze == nil {
		return ""
	}
	return " Its handler snoozed it " + strings.TrimSuffix(t.SnoozeText(), ".") + "."
}

// checkSnoozes names the task that has snoozed longest, among the oldest unfinished ones that have done so beyond the SLA of their type.
func (q *Queries) checkSnoozes(ctx context.Context, s store.Status) ([]Finding, error) {
	unfinished := func(d store.DestinationStatus) bool { return undeliveredEvents(d)+d.Scheduled.N > 0 }
	if !s.Workers || !slices.ContainsFunc(s.Destinations, unfinished) {
		return nil, nil
	}
	states := []store.State{store.Scheduled, store.Waiting, store.Pending, store.InHand}
	rows := firstTasks(s.Destinations[0], states...)
	page, err := q.scan(withoutMask(ctx), store.ScanParams{States: states, Rows: rows, Limit: store.MaxRows})
	tasks := slices.DeleteFunc(page.Events, func(e store.Scanned) bool { return !snoozes(&e.Entry) })
	if err != nil || len(tasks) == 0 {
		return nil, err
	}
	limits := q.service.effectiveSLAs(ctx)
	sla := func(e store.Scanned) time.Duration {
		return runLimit(limits, e.Entry)
	}
	since := func(e store.Scanned) time.Time { return cmp.Or(e.Task.Snooze.Since, e.WaitingSince()) }
	// The time after the last snooze can be a wait for a worker, or one long delay that is intended.
	span := func(e store.Scanned) time.Duration { return e.Task.Snooze.LastAt.Sub(since(e)) }
	if tasks = slices.DeleteFunc(tasks, func(e store.Scanned) bool { return span(e) <= sla(e) }); len(tasks) == 0 {
		return nil, nil
	}
	e := slices.MaxFunc(tasks, func(a, b store.Scanned) int { return cmp.Compare(span(a), span(b)) })
	name := taskName(e.Row, e.Type)
	if others := int64(len(tasks) - 1); others > 0 {
		name += " (and " + countText(store.Count{N: others, Estimate: page.Next != "" || len(rows) == store.MaxRows}) + " more)"
	}
	f := Finding{Code: "task-snoozing-long", Destination: e.Destination, Type: e.Type, Since: jsonTime(since(e)), Limit: "sla.max_age: " + sla(e).String(),
		Message: fmt.Sprintf("%s has been snoozing for %s, beyond its SLA of %v", name, words.Age(span(e)), sla(e))}
	if e.Task.Snooze.Since.IsZero() {
		f.Message = fmt.Sprintf("%s was snoozed %s after it was enqueued, beyond its SLA of %v", name, words.Age(span(e)), sla(e))
	}
	return []Finding{f.remedy("check what its handler waits for, and cancel the task if that will not happen; to see it", rowCommand("explain", e.Row))}, nil
}
