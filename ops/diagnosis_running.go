package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// longTask is a running task that has exceeded the SLA of its type.
type longTask struct {
	store.Entry
	// since is the start of the attempt if startKnown is set, and otherwise when the task became due.
	since      time.Time
	startKnown bool
	limit      time.Duration
}

// checkRunning names the task whose attempt has run longest, if that exceeds the SLA of its type.
// It runs no statement while no task is running.
func (q *Queries) checkRunning(ctx context.Context, s store.Status) ([]Finding, error) {
	if !s.Workers || !slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool { return d.Publishing.N > 0 }) {
		return nil, nil
	}
	page, err := q.scan(ctx, store.ScanParams{States: []store.State{store.InHand}, Limit: store.MaxRows})
	if err != nil {
		return nil, err
	}
	limits := q.service.effectiveSLAs(ctx)
	var long []longTask
	for _, e := range page.Events {
		if e.Task == nil || e.Task.ClaimExpired {
			continue
		}
		t := longTask{Entry: e.Entry, limit: cmp.Or(limits[e.Destination][e.Type], limits[e.Destination][""], DefaultMaxAge)}
		if t.since, t.startKnown = runningSince(e.Entry); !t.since.IsZero() && page.Now.Sub(t.since) > t.limit {
			long = append(long, t)
		}
	}
	if len(long) == 0 {
		return nil, nil
	}
	f := slices.MinFunc(long, func(a, b longTask) int { return a.since.Compare(b.since) }).finding(page.Now)
	if len(long) > 1 {
		f.Message += fmt.Sprintf("; further such tasks: %d", len(long)-1)
	}
	return []Finding{f}, nil
}

// runningSince returns the start of a task's attempt, or else the earliest time at which it can have started.
func runningSince(e store.Entry) (since time.Time, known bool) {
	switch t := e.Task; {
	case !t.StartedAt.IsZero():
		return t.StartedAt, true
	case t.ClaimedBy == "" && !t.ClaimedAt.IsZero(): // a claim without an owner is not renewed
		return t.ClaimedAt, true
	case t.DueAt.After(e.CreatedAt):
		return t.DueAt, false
	}
	return e.CreatedAt, false
}

func (t longTask) finding(now time.Time) Finding {
	name, elapsed := "task "+t.Row, now.Sub(t.since).Truncate(time.Second)
	if t.Type != "" {
		name += " of type " + t.Type
	}
	f := Finding{Code: "task-running-long", Destination: t.Destination, Type: t.Type, Since: jsonTime(t.since), Limit: "sla.max_age: " + t.limit.String(),
		Message: fmt.Sprintf("%s has run for %v, beyond its SLA of %v", name, elapsed, t.limit)}
	if !t.startKnown { // it may have waited in a backlog
		f.Severity = SeverityInfo
		f.Message = fmt.Sprintf("%s is running, and became due %v ago; the table does not store when the attempt started", name, elapsed)
	}
	const normal = "; otherwise raise the worker's sla for the type; to "
	switch {
	case cancelRequested(t.Entry):
		return f.remedy("it ignores its cancellation; wait for the worker's timeout, or restart its handler; to see it", rowCommand("show", t.Row))
	case !cancelable(t.Entry):
		return f.remedy("if it hangs, restart its handler"+normal+"see it", rowCommand("show", t.Row))
	}
	return f.remedy("if it hangs, cancel it"+normal+"cancel it, if its handler checks for cancellation", cancelCommand(t.Entry))
}

// cancelable reports whether a request to cancel can stop a running task. Only a worker that obeys
// such a request records the start. A request would also discard a replacement.
func cancelable(e store.Entry) bool {
	return !e.Task.StartedAt.IsZero() && !e.Task.Replaced && !cancelRequested(e)
}

func cancelCommand(e store.Entry) string {
	return previewCommand("discard", "state:running "+FilterTerm("row", e.Row))
}
