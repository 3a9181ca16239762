package model

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

const pendingTask, runningTask, doneTask, failedTask, discardedTask = "PENDING", "RUNNING", "DONE", "FAILED", "DISCARDED"

// taskModel is what the table should hold. Its methods act on the database, and compare the result.
// tasks_changes_test.go has those of the application and the operator, and tasks_claims_test.go those of workers.
type taskModel struct {
	taskSetup
	db      *taskDB
	rows    []*taskRow
	lastID  int
	elapsed time.Duration // how far the stored times have been moved

	began     time.Time     // the zero of the virtual clock on that of the rates
	rateShift time.Duration // how far the stored times of the rates have been moved
	shifts    int           // how often
	rateCall  span          // the latest call of onRateClock

	limitState
	counts     *queueCounts
	starts     map[string][]ratedStart     // by the name of the rate
	planned    map[*store.Task]*timedStart // all claims
	calls      []*timedStart               // those whose handlers have started, in that order
	discard    *bulkDiscard
	occurrence struct {
		count    int
		due      bool
		previous *taskRow
	}

	log       []string
	violation string
}

// span is a period in which the database has read its clock. The checks assume the favorable end,
// so that a slow machine does not fail them.
type span struct{ from, to time.Time }

func (s span) plus(d time.Duration) span { return span{s.from.Add(d), s.to.Add(d)} }

// taskRow is a row, with the task that it holds.
type taskRow struct {
	outrider.Task
	row, status   string
	attempts      int
	due, finished span
	claim         *taskClaim // set while the status is RUNNING
	gaveUpSlot    bool       // the task has ended while a handler could be running

	freed      bool // it has failed, and no longer holds its key
	superseded bool // another task has taken that key

	timed     bool          // it has waited for a time of its own
	keptPlace bool          // it was replaced, moved or retried by an operator, and can be as early in the order as before
	addedAt   time.Duration // taskModel.elapsed when its task was written
}

// taskClaim is an attempt. After a replacement, its task is not the row's.
type taskClaim struct {
	task     *store.Task
	owner    *instance // nil after the worker has passed the claim on
	expires  span
	canceled bool
	returned *error // the result of the handler

	madeAt  time.Duration // taskModel.elapsed
	started bool

	takenOver   bool           // an enqueue has replaced the canceled task, whose handler must still stop
	stopAskedAt *time.Duration // taskModel.elapsed when mustStop became true
	stopSeen    bool           // its worker has read that request
}

func (c *taskClaim) mustStop() bool { return c.canceled || c.takenOver }

func (r *taskRow) unfinished() bool { return r.status != doneTask && r.status != discardedTask }
func (r *taskRow) replaced() bool   { return r.claim != nil && r.claim.task.ID != r.ID }

func (r *taskRow) String() string {
	return fmt.Sprintf("row %s (task %s %s key=%q group=%q priority=%d %s)", r.row, shortID(r.ID), r.Type, r.Unique, r.Group, r.Priority, r.status)
}

func shortID(id string) string { return id[max(0, len(id)-4):] }

func newTaskModel(db *taskDB, setup taskSetup, counts *queueCounts) *taskModel {
	m := &taskModel{taskSetup: setup, db: db, counts: counts, began: time.Now(), starts: map[string][]ratedStart{}, planned: map[*store.Task]*timedStart{}}
	m.must(db.empty())
	return m
}

func (m *taskModel) now() time.Time { return time.Now().Add(m.elapsed) }

// timed runs a call of the database.
func (m *taskModel) timed(call func()) span {
	from := m.now()
	call()
	return span{from.Add(-time.Millisecond), m.now().Add(time.Millisecond)}
}

func (m *taskModel) advanceTo(elapsed time.Duration) {
	if by := (elapsed - m.elapsed).Truncate(time.Microsecond); by > 0 {
		m.must(m.db.advance(by))
		m.elapsed += by
	}
}

func (m *taskModel) virtualNow() time.Time { return m.began.Add(m.elapsed) }

// onRateClock runs a call that reads the times of the limits, and returns its span by the clock of the tasks and by that of the rates.
//
// The database's clock continues while the virtual one stands still. That time would count toward each interval, and handlers would
// start too close together on the virtual clock. The clock of the rates is therefore set back to the virtual one before each call.
// That makes the store forget the gaps between a type's starts, so a walk that has such gaps lets the clock run ahead a little.
func (m *taskModel) onRateClock(call func()) (at, onRates span) {
	var slack time.Duration
	if m.sharedRate && m.lowRate {
		slack = m.workerEvery() / 4
	}
	by := m.virtualNow().Sub(time.Now().Add(m.rateShift)).Truncate(time.Microsecond)
	if m.limitSet.has(byWorkerRate|byTypeRate|byGroupRate|byCost) && (by > 0 || by < -slack) {
		m.must(m.db.advanceRates(by))
		m.rateShift += by
		m.shifts++
	}
	at = m.timed(call)
	m.rateCall = at.plus(m.rateShift - m.elapsed)
	return at, m.rateCall
}

func (m *taskModel) logf(format string, args ...any) {
	if m.violation == "" {
		m.log = append(m.log, fmt.Sprintf("%8.3fs ", m.elapsed.Seconds())+fmt.Sprintf(format, args...))
	}
}

func (m *taskModel) violate(format string, args ...any) {
	if m.violation == "" {
		m.violation = fmt.Sprintf(format, args...)
	}
}

func (m *taskModel) must(err error) {
	if err != nil {
		m.violate("unexpected error: %v", err)
	}
}

func (m *taskModel) openQueue() *rowstore.Tasks {
	queue, err := m.db.table.Tasks(m.db.ctx, "tasks", m.retryDelay())
	m.must(err)
	return queue
}

func (m *taskModel) rowsWhere(accept func(*taskRow) bool) []*taskRow {
	return slices.DeleteFunc(slices.Clone(m.rows), func(r *taskRow) bool { return !accept(r) })
}

// rowWhere returns nil if no row matches.
func (m *taskModel) rowWhere(accept func(*taskRow) bool) *taskRow {
	if i := slices.IndexFunc(m.rows, accept); i >= 0 {
		return m.rows[i]
	}
	return nil
}

func (m *taskModel) read() map[string]storedTask {
	stored, err := m.db.read()
	m.must(err)
	return stored
}

// adopt adds the one row of the table that the model lacks.
func (m *taskModel) adopt(stored map[string]storedTask, t outrider.Task, due span) *taskRow {
	added := &taskRow{Task: t, status: pendingTask, due: due, timed: t.Delay > 0, addedAt: m.elapsed}
	for row, s := range stored {
		if m.rowWhere(func(r *taskRow) bool { return r.row == row }) == nil && (t.ID == "" || t.ID == s.id) {
			added.row, added.ID = row, s.id
		}
	}
	for _, r := range m.rows {
		r.superseded = r.superseded || r.hasKeyOf(t)
	}
	m.rows = append(m.rows, added)
	return added
}

// compare checks that the table holds exactly the model's tasks. invariant names what a difference violates.
func (m *taskModel) compare(invariant string, stored map[string]storedTask) {
	m.noteStopRequests()
	stored = maps.Clone(stored)
	for _, r := range m.rows {
		if want := (storedTask{r.ID, r.status, r.attempts}); stored[r.row] != want {
			m.violate("%s: %v is stored as %v, want %v", invariant, r, stored[r.row], want)
		}
		delete(stored, r.row)
	}
	if len(stored) > 0 {
		m.violate("%s: the table has unexpected rows: %v", invariant, stored)
	}
}
