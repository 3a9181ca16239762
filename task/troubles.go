package task

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	// An outcome and a handler are reported when they are this late.
	lateOutcome, lateHandler = 5 * time.Second, 2 * time.Second

	troubleCheck = time.Second
	// A report is repeated every troubleRefresh, and expires after troubleLifetime if its worker has crashed.
	troubleRefresh, troubleLifetime = 10 * time.Second, 30 * time.Second
	troubleWriteTimeout             = 2 * time.Second
)

// progress is the state of a task from its claim until its outcome is recorded. A time is zero until it is known.
type progress struct {
	lastAttempt time.Time // when it was claimed for its last attempt after a crash
	deadline    time.Time // of its handler
	ended       time.Time // when it got its outcome
	err         error     // of the last try to record that
}

func (p *progress) end() { p.ended = cmp.Or(p.ended, time.Now()) }

// trouble returns an empty Kind if there is none.
func (p *progress) trouble() (t store.TaskTrouble) {
	older := func(at time.Time, age time.Duration) bool { return !at.IsZero() && time.Since(at) >= age }
	switch {
	case older(p.ended, lateOutcome):
		t.Kind, t.Age = store.TroubleUnrecorded, time.Since(p.ended)
		if p.err != nil {
			t.Error = p.err.Error()
		}
	case !p.ended.IsZero():
	case older(p.deadline, lateHandler):
		t.Kind, t.Age = store.TroubleOverdue, time.Since(p.deadline)
	case older(p.lastAttempt, 0):
		t.Kind, t.Age = store.TroubleLastAttempt, time.Since(p.lastAttempt)
	}
	return t
}

// activeTasks has the progress of a worker's tasks. It is safe for concurrent use.
type activeTasks struct {
	mu    sync.Mutex
	tasks map[*store.Task]*progress
}

// update changes the progress of a task, and adds the task if necessary.
func (a *activeTasks) update(t *store.Task, change func(*progress)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.tasks[t] == nil {
		a.tasks[t] = &progress{}
	}
	change(a.tasks[t])
}

func (a *activeTasks) remove(t *store.Task) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.tasks, t)
}

func (a *activeTasks) list() []*store.Task {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.tasks))
}

func (a *activeTasks) troubles() map[*store.Task]store.TaskTrouble {
	a.mu.Lock()
	defer a.mu.Unlock()
	troubles := map[*store.Task]store.TaskTrouble{}
	for t, p := range a.tasks {
		if trouble := p.trouble(); trouble.Kind != "" {
			troubles[t] = trouble
		}
	}
	return troubles
}

// reportTroubles logs and stores the troubles of the active tasks, until stop is called. It runs no statement
// while there are none.
func (w *Worker) reportTroubles(ctx context.Context) (stop func()) {
	ctx = context.WithoutCancel(ctx)
	running, cancel := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() {
		var previous map[*store.Task]store.TaskTrouble
		var storedAt time.Time
		for pause(running, troubleCheck) {
			current := w.active.troubles()
			w.logTroubles(previous, current)
			if !maps.EqualFunc(previous, current, sameTrouble) || time.Since(storedAt) >= troubleRefresh {
				w.storeTroubles(running, previous, current)
				storedAt = time.Now()
			}
			previous = current
		}
		w.storeTroubles(ctx, previous, nil)
	})
	return func() {
		cancel()
		reporter.Wait()
	}
}

// sameTrouble ignores the text of errors, which can differ on each try.
func sameTrouble(a, b store.TaskTrouble) bool {
	return a.Kind == b.Kind && (a.Error == "") == (b.Error == "")
}

func (w *Worker) logTroubles(previous, current map[*store.Task]store.TaskTrouble) {
	for t, trouble := range current {
		switch {
		case sameTrouble(trouble, previous[t]):
		case trouble.Kind == store.TroubleUnrecorded:
			w.cfg.Logger.Warn("task outcome is not yet recorded; retrying", "id", t.ID, "row", t.Row,
				"error", cmp.Or(trouble.Error, "the write is waiting for a lock or for the database"))
		case trouble.Kind == store.TroubleOverdue:
			w.cfg.Logger.Warn("task handler ignores its timeout, and holds a slot until it returns", "id", t.ID, "row", t.Row, "type", t.Type,
				"hint", "restart the process, and pass the handler's context to every call that can block")
		}
	}
}

// storeTroubles stores the current troubles, and withdraws those that have ended.
func (w *Worker) storeTroubles(ctx context.Context, previous, current map[*store.Task]store.TaskTrouble) {
	reporter, ok := w.cfg.Tasks.(store.TroubleReporter)
	if !ok || len(previous)+len(current) == 0 {
		return
	}
	reports := map[*store.Task]store.TaskTrouble{}
	for t := range previous {
		reports[t] = store.TaskTrouble{}
	}
	maps.Copy(reports, current)
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(troubleWriteTimeout))
	defer cancel()
	if err := reporter.ReportTroubles(ctx, reports, troubleLifetime); err != nil {
		w.cfg.Logger.Debug("cannot store the troubles of tasks", "error", err) // the troubles themselves are logged
	}
}
