package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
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

// checkRunning names the tasks that have lost their worker, and the oldest attempt beyond the SLA of its type.
// It skips the rows that are explained, and runs no statement while no task is running.
func (q *Queries) checkRunning(ctx context.Context, s store.Status, explained func(row string) bool) (findings []Finding, _ error) {
	if !s.Workers || !slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool { return d.Publishing.N > 0 }) {
		return nil, nil
	}
	page, err := q.scan(ctx, store.ScanParams{States: []store.State{store.InHand}, Limit: store.MaxRows})
	if err != nil {
		return nil, err
	}
	limits, settings := q.service.effectiveSLAs(ctx), q.settings(ctx, s)
	var long []longTask
	var expired, abandoned []store.Entry
	busy := slices.ContainsFunc(page.Events, func(e store.Scanned) bool { return e.Task != nil && !e.Task.ClaimExpired })
	for _, e := range page.Events {
		if e.Task == nil || explained(e.Row) || e.Task.ClaimExpired && busy && !claimExpired(e.Entry) { // an interrupted task can wait for ready ones
			continue
		}
		if age := page.Now.Sub(e.Task.ClaimedAt); isAbandoned(e.Entry, age, settings) {
			switch left := e.Task.StuckAfter - age; { // a worker also hands a task over with a claim that is about to expire
			case left < -5*time.Second:
				expired = append(expired, e.Entry)
			case left > 5*time.Second:
				abandoned = append(abandoned, e.Entry)
			}
			continue
		}
		t := longTask{Entry: e.Entry, limit: runLimit(limits, e.Entry)}
		if t.since, t.startKnown = runningSince(e.Entry); !t.since.IsZero() && page.Now.Sub(t.since) > t.limit {
			long = append(long, t)
		}
	}
	for _, tasks := range [][]store.Entry{expired, abandoned} {
		if len(tasks) > 0 {
			overdue := rowsText(store.Count{N: int64(len(tasks))}, "", true, "has", "have") + " an overdue claim"
			findings = append(findings, q.blameLock(ctx, abandonedFinding(tasks, page.Now, busy), overdue))
		}
	}
	if len(long) == 0 {
		return findings, nil
	}
	f := slices.MinFunc(long, func(a, b longTask) int { return a.since.Compare(b.since) }).finding(page.Now)
	if len(long) > 1 {
		f.Message += fmt.Sprintf("; further such tasks: %d", len(long)-1)
	}
	return append(findings, f), nil
}

// isAbandoned reports whether a claim has missed two renewals, or is older than any request for its task can be.
// A handler without a target runs in the worker's process, and can ignore its timeout.
func isAbandoned(e store.Entry, age time.Duration, settings settingsInUse) bool {
	workers := settings.of(e.Destination, e.Type)
	timedOut := settings.complete && len(workers) > 0 && !slices.ContainsFunc(workers, func(w processSettings) bool {
		timeout, err := time.ParseDuration(strings.TrimPrefix(w.Timeout, "timeout: "))
		return err != nil || w.Target == "" || age < timeout+10*time.Second
	})
	return !e.Task.ClaimedAt.IsZero() && (timedOut || e.Task.ClaimExpired || e.Task.ClaimedBy != "" && age > e.Task.StuckAfter*2/3)
}

// claimExpired reports whether a task's claim has expired without an outcome. The claim with which an interrupted task
// keeps its shared slots is expired on purpose.
func claimExpired(e store.Entry) bool {
	return e.Task != nil && e.Task.ClaimExpired && !strings.HasPrefix(e.Task.ClaimedBy, "outrider-interrupted-")
}

// abandonedFinding describes some tasks whose claims have all expired, or none. busy reports that other tasks are running.
func abandonedFinding(tasks []store.Entry, now time.Time, busy bool) Finding {
	e := slices.MaxFunc(tasks, func(a, b store.Entry) int { return a.Task.ClaimedAt.Compare(b.Task.ClaimedAt) })
	f := Finding{Code: "stuck-publishing", Destination: e.Destination, Limit: "stuck_after: " + e.Task.StuckAfter.String(),
		Since: jsonTime(e.Task.ClaimedAt), Until: jsonTime(e.Task.ClaimedAt.Add(e.Task.StuckAfter))}
	n, action := store.Count{N: int64(len(tasks))}, "make sure that a worker is running"
	f.Message = rowsText(n, "", true, "is", "are") + fmt.Sprintf(" claimed by a worker that has stopped, and will run again in %s (%s)", words.Age(f.Until.Sub(now)), f.Limit)
	if e.Task.ClaimExpired {
		f.Message = rowsText(n, "", true, "has", "have") + " an expired claim, and no worker has taken over"
	}
	if e.Task.ClaimExpired && busy {
		action = "wait for a free slot, and make sure that a worker runs their type"
	} else if f.Until.Sub(now) > time.Minute { // never for Outrider's own table, whose stuck_after is not a setting
		action = "wait, or lower stuck_after to just above the worker's timeout, and reload"
	}
	return f.remedy(action+"; to see them", "outrider list --state running")
}

// blameLock replaces a message with a symptom and the session that has locked rows, if there is one. A worker can then be alive,
// and a restart would lose the outcomes that it holds.
func (q *Queries) blameLock(ctx context.Context, f Finding, symptom string) Finding {
	checker := q.cfg.optional.rowStore
	if checker == nil {
		return f
	}
	locks, _ := checker.CheckRowLocks(ctx) // a viewer on MySQL lacks the privilege
	if len(locks) == 0 {
		return f
	}
	f.Message = symptom + ", and " + locks[0].Message
	f.Fix, f.Remedy = locks[0].Fix, ""
	return f
}

// runningSince returns the start of a task's attempt, or else the earliest time at which it can have started.
func runningSince(e store.Entry) (since time.Time, known bool) {
	switch t := e.Task; {
	case !t.StartedAt.IsZero():
		return t.StartedAt, true
	case t.ClaimedBy == "" && !t.ClaimedAt.IsZero(): // a claim without an owner is not renewed
		return t.ClaimedAt, true
	case t.DueAt.After(e.WaitingSince()):
		return t.DueAt, false
	}
	return e.WaitingSince(), false
}

func (t longTask) finding(now time.Time) Finding {
	name, elapsed := taskName(t.Row, t.Type), now.Sub(t.since).Truncate(time.Second)
	f := Finding{Code: "task-running-long", Destination: t.Destination, Type: t.Type, Since: jsonTime(t.since), Limit: "sla.max_age: " + t.limit.String(),
		Message: fmt.Sprintf("%s was claimed %v ago, and has not finished within its SLA of %v", name, elapsed, t.limit)}
	if t.Task.ClaimedAt.Sub(t.since) > time.Second { // only a renewal shows that a worker runs it
		f.Message = fmt.Sprintf("%s has run for %v, beyond its SLA of %v", name, elapsed, t.limit)
	}
	if !t.startKnown { // it may have waited in a backlog
		f.Severity = SeverityInfo
		f.Message = fmt.Sprintf("%s is claimed, and became due %v ago; the table does not store when the attempt started", name, elapsed)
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

// overdueTasks returns the rows of the running tasks that have lost their worker, or have exceeded the
// SLA of their type. Any other call can be healthy, however long it keeps other tasks waiting.
func (c *causeCollector) overdueTasks(ctx context.Context) map[string]bool {
	overdue := map[string]bool{}
	var limits map[string]slaLimits
	for _, e := range c.running {
		since, known := runningSince(e)
		if !known || c.now.Sub(since) <= unexplainedAge {
			continue
		}
		if limits == nil {
			limits = c.queries.service.effectiveSLAs(ctx)
		}
		overdue[e.Row] = c.now.Sub(since) > runLimit(limits, e) || isAbandoned(e, c.now.Sub(e.Task.ClaimedAt), c.settings)
	}
	return overdue
}

// runLimit returns the SLA of a task's type.
func runLimit(index slaIndex, e store.Entry) time.Duration {
	limits := index.of(e.Destination)
	return cmp.Or(limits[e.Type], limits[""], DefaultMaxAge)
}
