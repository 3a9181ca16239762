package task

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	// lateHandler is how long after its timeout a handler is reported.
	lateHandler = 2 * time.Second

	troubleCheck = 250 * time.Millisecond
	// A report is repeated every troubleRefresh, and expires after troubleLifetime if its worker has crashed.
	troubleRefresh, troubleLifetime = 10 * time.Second, 30 * time.Second
	troubleWriteTimeout             = 2 * time.Second
)

// trouble returns an empty Kind if there is none. A blocked outcome is reported at once if other workers can use its slot.
func (j *job) trouble() (t store.TaskTrouble) {
	switch {
	case j.stage == resting:
	case !j.ended.IsZero():
		if age, freed := time.Since(j.ended), j.stage == blocked; age >= store.LateOutcome || freed && len(j.kind.limits.Concurrency) > 0 {
			t = store.TaskTrouble{Kind: store.TroubleUnrecorded, Age: age, SlotFreed: freed}
		}
		if t.Kind != "" && j.recordErr != nil {
			t.Error = j.recordErr.Error()
		}
	case j.stage == running && time.Since(j.started)-j.kind.Timeout >= lateHandler:
		t.Kind, t.Age = store.TroubleOverdue, time.Since(j.started)-j.kind.Timeout
	case j.alone() && !j.BadGateway: // that has its own report
		t.Kind, t.Age = store.TroubleLastAttempt, time.Since(j.claimed)
	}
	return t
}

// reportTroubles logs and stores the troubles of the jobs until ctx ends. It runs no statement while there are none.
func (s *scheduler) reportTroubles(ctx context.Context) {
	var previous map[*store.Task]store.TaskTrouble
	var storedAt time.Time
	for pause(ctx, troubleCheck) {
		current := map[*store.Task]store.TaskTrouble{}
		s.queue.each(func(j *job) {
			if trouble := j.trouble(); trouble.Kind != "" {
				current[j.Task] = trouble
			}
		})
		s.logTroubles(previous, current)
		if !maps.EqualFunc(previous, current, sameTrouble) || time.Since(storedAt) >= troubleRefresh {
			s.storeTroubles(ctx, previous, current)
			storedAt = time.Now()
		}
		previous = current
	}
	s.storeTroubles(context.WithoutCancel(ctx), previous, nil)
}

// sameTrouble ignores the text of errors, which can differ on each try.
func sameTrouble(a, b store.TaskTrouble) bool {
	return a.Kind == b.Kind && (a.Error == "") == (b.Error == "") && a.SlotFreed == b.SlotFreed && (a.Age < store.LateOutcome) == (b.Age < store.LateOutcome)
}

func (w *Worker) logTroubles(previous, current map[*store.Task]store.TaskTrouble) {
	for t, trouble := range current {
		switch {
		case sameTrouble(trouble, previous[t]):
		case trouble.Kind == store.TroubleUnrecorded && trouble.Age >= store.LateOutcome:
			w.cfg.Logger.Warn("task outcome is not yet recorded; retrying", "id", t.ID, "row", t.Row,
				"error", cmp.Or(trouble.Error, "the write is waiting for a lock or for the database"))
		case trouble.Kind == store.TroubleOverdue && previous[t].Kind != store.TroubleOverdue:
			w.cfg.Logger.Warn("task handler ignores its timeout, and holds a slot until it returns", "id", t.ID, "row", t.Row, "type", t.Type,
				"hint", "restart the process, and pass the handler's context to every call that can block")
		}
	}
}

// storeTroubles stores the current troubles, and withdraws those that have ended.
func (w *Worker) storeTroubles(ctx context.Context, previous, current map[*store.Task]store.TaskTrouble) {
	if len(previous)+len(current) == 0 {
		return
	}
	reports := map[*store.Task]store.TaskTrouble{}
	for t := range previous {
		reports[t] = store.TaskTrouble{}
	}
	maps.Copy(reports, current)
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(troubleWriteTimeout))
	defer cancel()
	if err := w.cfg.Tasks.ReportTroubles(ctx, reports, troubleLifetime); err != nil {
		w.cfg.Logger.Debug("cannot store the troubles of tasks", "error", err) // the troubles themselves are logged
	}
}
