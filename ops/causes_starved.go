package ops

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// starves reports whether a due task cannot start while new tasks keep waiting. Its error, if it has one, is then not
// what delays it. A worker that lists its types claims each separately, so only new tasks of the same type go first.
// The tasks of a held type wait for the hold, whose cause is their error.
func starves(e *store.Entry, d store.DestinationStatus, settings settingsInUse) bool {
	if d.NewFirst == nil || e.Task == nil || e.Task.BehindNewFor <= unexplainedAge || !settings.serves(e.Type) || d.HeldTypes[e.Type] > 0 {
		return false
	}
	runsAnyType := func(w processSettings) bool { return w.Type == "" }
	return d.NewFirst.NewTypes[e.Type] || len(d.NewFirst.NewTypes) > 0 && slices.ContainsFunc(settings.of(e.Destination, e.Type), runsAnyType)
}

// starvedFindings has at most one finding, for the tasks that starve.
func (c *causeCollector) starvedFindings() []Finding {
	order := c.backlog.NewFirst
	if order == nil {
		return nil
	}
	tasks := slices.DeleteFunc(slices.Clone(order.Behind), func(e store.Entry) bool { return !starves(&e, c.backlog, c.settings) })
	if len(tasks) == 0 {
		return nil
	}
	f, longest := Finding{Code: "retries-starved", Destination: c.backlog.Name, Type: tasks[0].Type}, tasks[0]
	for _, e := range tasks {
		if e.Type != f.Type {
			f.Type = ""
		}
		if e.Task.BehindNewFor > longest.Task.BehindNewFor {
			longest = e
		}
		if since := jsonTime(e.WaitingSince()); f.Since.IsZero() || since.Before(f.Since) {
			f.Since = since
		}
	}
	n := store.Count{N: int64(len(tasks)), Estimate: c.backlog.Pending.Estimate || len(order.Behind) == store.MaxRows}
	f.Message = rowsText(n, "", true, "is due after a retry delay or snooze, but waits", "are due after a retry delay or snooze, but wait") +
		" behind all new tasks; task " + longest.Row + " has been due for " + words.Age(longest.Task.BehindNewFor)
	return []Finding{f.remedy(claimOrderRemedy(order)+"; to see that task", rowCommand("show", longest.Row)).completed()}
}

func claimOrderRemedy(order *store.NewTasksFirst) string {
	return "add " + order.ClaimOrder + " to the table's mapping, and restart or reload the workers"
}
