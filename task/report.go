package task

import (
	"cmp"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Report describes the worker for operators: the limits of its types, the reasons for which they wait, and what
// their attempts use. Run publishes it in the ops tables, where the commands status and explain read it.
// It can be called while Run is running.
func (w *Worker) Report() store.WorkerReport {
	report := store.WorkerReport{State: w.reportedState}
	for i := range w.kinds {
		k := &w.kinds[i]
		report.Types = append(report.Types, store.ReportedType{Limits: w.reportedLimits(k), Timeout: k.Timeout, OnFailed: k.OnFailed != nil})
	}
	slices.SortFunc(report.Types, func(a, b store.ReportedType) int { return cmp.Compare(a.Limits.Type, b.Limits.Type) })
	return report
}

// reportedLimits returns the limits of a type, and those of the worker that apply to it.
func (w *Worker) reportedLimits(k *kind) store.TaskLimits {
	limits := store.TaskLimits{
		Type:              k.name,
		Priority:          k.Priority,
		Concurrency:       min(k.Concurrency, w.cfg.Concurrency),
		SharedConcurrency: k.SharedConcurrency,
		GroupConcurrency:  k.GroupConcurrency,
		Rate:              k.SharedRate,
		GroupRate:         k.GroupRate,
		WorkerConcurrency: w.cfg.Concurrency,
		Every:             w.cfg.Every,
		Prefetch:          w.cfg.Prefetch,
	}
	if !k.ofFailures {
		limits.WorkerRate = w.cfg.SharedRate
		limits.InstanceRate = w.cfg.Rate
		limits.WorkerSharedConcurrency = w.cfg.SharedConcurrency
		limits.WorkerCostRate = w.cfg.Cost.Rate
		limits.CostEstimate = *cmp.Or(k.CostEstimate, &w.cfg.Cost.Estimate)
	}
	return limits
}

// reportedState implements store.WorkerReport.State.
func (w *Worker) reportedState() store.WorkerState {
	waits := w.Waits()
	used, quiet := w.usage.read()
	return store.WorkerState{
		Waits:   groupWaits(waits, len(w.kinds)),
		Poll:    w.cfg.Poll,
		Slot:    used.slot,
		Cost:    used.cost,
		Stalled: w.isStalled(used, quiet, waits),
	}
}

// groupWaits lists each reason once, with its types. The result does not depend on the order of the waits, because
// a process writes its report again whenever that differs. allTypes is the number of the worker's types.
func groupWaits(waits []Wait, allTypes int) (grouped []store.ReportedWait) {
	slices.SortStableFunc(waits, func(a, b Wait) int { return cmp.Compare(a.Type, b.Type) })
	for _, wait := range waits {
		var until time.Time
		if time.Until(wait.Until) > store.MinCostDebt { // a shorter debt is normal, and changes with each start
			until = wait.Until.Round(time.Second).UTC()
		}
		i := slices.IndexFunc(grouped, func(g store.ReportedWait) bool {
			return g.Reason == wait.Reason && g.OfType == wait.OfType && g.Until.Equal(until)
		})
		if i < 0 {
			i = len(grouped)
			grouped = append(grouped, store.ReportedWait{Reason: wait.Reason, OfType: wait.OfType, Until: until})
		}
		grouped[i].Types = append(grouped[i].Types, wait.Type)
	}
	for i := range grouped {
		if len(grouped[i].Types) == allTypes {
			grouped[i].Types = nil
		}
	}
	return grouped
}
