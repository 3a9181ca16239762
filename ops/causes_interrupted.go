package ops

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/store"
)

// interruptionFindings has at most one finding for the tasks that a shutdown has interrupted, and
// one for those that wait for a handler. Until is set if the interruption delays them.
func (c *causeCollector) interruptionFindings() (findings []Finding) {
	for _, kind := range []struct {
		is                    func(class, message string) bool
		singular, plural, fix string
	}{
		{cause.IsInterrupted, "was interrupted by a shutdown, and runs again", "were interrupted by a shutdown, and run again",
			"nothing; an interruption uses no attempt"},
		{cause.IsStillRunning, "waits for a handler that is still running", "wait for handlers that are still running",
			"nothing, unless that handler hangs; then restart its application"},
	} {
		tasks := slices.DeleteFunc(slices.Clone(c.interrupted), func(e store.Entry) bool { return !kind.is(e.Class, e.Message) })
		if len(tasks) == 0 {
			continue
		}
		f := Finding{Code: "tasks-interrupted", Destination: c.backlog.Name, Type: tasks[0].Type, Fix: kind.fix,
			Message: rowsText(store.Count{N: int64(len(tasks)), Estimate: c.partial}, "", true, kind.singular, kind.plural)}
		for _, e := range tasks {
			if e.Type != f.Type {
				f.Type = ""
			}
			if due := jsonTime(c.now.Add(e.DueIn)); due.After(f.Until) && (e.DueIn > 0 || cause.IsStillRunning(e.Class, e.Message)) {
				f.Until = due
			}
		}
		findings = append(findings, f.completed())
	}
	return findings
}
