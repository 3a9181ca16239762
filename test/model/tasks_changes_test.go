package model

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

var taskOperator = ops.Actor{Name: "model"}

func (m *taskModel) newID() string {
	m.lastID++
	return fmt.Sprintf("00000000-0000-4000-8000-%012d", m.lastID)
}

func (r *taskRow) hasKeyOf(t outrider.Task) bool {
	return r.Type == t.Type && r.Unique == t.Unique && t.Unique != ""
}

// holder returns the waiting or running task that holds the type and key of t, or nil.
func (m *taskModel) holder(t outrider.Task) *taskRow {
	return m.rowWhere(func(r *taskRow) bool { return r.unfinished() && !r.freed && r.hasKeyOf(t) })
}

// change runs a call of the application, and checks what it reports.
func (m *taskModel) change(what string, t outrider.Task, want bool, call func() (bool, error)) span {
	return m.timed(func() {
		changed, err := call()
		m.logf("%s %s %s key=%q group=%q priority=%d delay=%v: %t", what, shortID(t.ID), t.Type, t.Unique, t.Group, t.Priority, t.Delay, changed)
		if m.must(err); changed != want {
			m.violate("T1: %s returned %t", what, changed)
		}
	})
}

func (m *taskModel) addTask(t outrider.Task) {
	t.ID = m.newID()
	holder := m.holder(t)
	adds := holder == nil || holder.claim != nil && holder.claim.canceled
	at := m.change("add", t, adds, func() (bool, error) {
		n, err := m.db.outbox.AddTasks(m.db.ctx, outrider.WithoutTransaction(m.db.pool), t)
		return n == 1, err
	})
	stored := m.read()
	if holder == nil {
		m.adopt(stored, t, at.plus(t.Delay))
	} else if adds {
		m.storeIn(holder, t, at.plus(t.Delay))
		holder.claim.takenOver = true
	}
	m.compare("T1", stored)
}

func (m *taskModel) replaceTask(t outrider.Task) {
	t.ID = m.newID()
	due := m.change("replace", t, true, func() (bool, error) {
		return m.db.outbox.ReplaceTask(m.db.ctx, outrider.WithoutTransaction(m.db.pool), t)
	}).plus(t.Delay)
	stored := m.read()
	if r := m.holder(t); r == nil {
		m.adopt(stored, t, due)
	} else {
		m.storeIn(r, t, due)
	}
	m.compare("T1", stored)
}

// storeIn writes a task over the one that a row holds.
func (m *taskModel) storeIn(r *taskRow, t outrider.Task, due span) {
	r.Task, r.due, r.attempts, r.keptPlace, r.addedAt = t, due, 0, true, m.elapsed
	if r.claim == nil {
		r.status = pendingTask
	} else {
		r.claim.canceled, r.claim.takenOver = false, false
	}
}

func (m *taskModel) cancelTask(t outrider.Task) {
	r := m.holder(t)
	if r == nil {
		r = m.rowWhere(func(r *taskRow) bool { return r.status == failedTask && !r.superseded && r.hasKeyOf(t) })
	}
	cancels := r != nil && (r.claim == nil || r.replaced())
	at := m.change("cancel", t, cancels, func() (bool, error) {
		return m.db.outbox.CancelTask(m.db.ctx, outrider.WithoutTransaction(m.db.pool), t.Type, t.Unique)
	})
	if cancels {
		r.cancel(at)
	}
	m.compare("T1", m.read())
}

// cancel discards a task, or requests that if it is running.
func (r *taskRow) cancel(at span) {
	if r.claim == nil {
		r.status, r.finished, r.gaveUpSlot = discardedTask, at, true
	} else {
		r.claim.canceled = true
	}
}

func (m *taskModel) moveTask(t outrider.Task) {
	r := m.holder(t)
	moves := r != nil && (r.status == pendingTask || r.replaced())
	at := m.change("move", t, moves, func() (bool, error) {
		return m.db.outbox.MoveTask(m.db.ctx, outrider.WithoutTransaction(m.db.pool), t.Type, t.Unique, outrider.Due{Delay: t.Delay})
	})
	if moves {
		r.due, r.keptPlace = at.plus(t.Delay), true
	}
	m.compare("T1", m.read())
}

func (m *taskModel) retryTask(r *taskRow) {
	m.logf("retry %v", r)
	debt := m.costUsedUntil()
	at, onRates := m.onRateClock(func() {
		_, err := m.db.service.Retry(m.db.ctx, taskOperator, ops.ChangeRequest{ID: r.ID})
		m.must(err)
	})
	m.mayEndDebt(r, debt, onRates)
	if r.status == failedTask {
		r.attempts, r.freed = 0, m.holder(r.Task) != nil
		r.superseded = r.superseded || r.freed
	}
	if r.claim == nil {
		r.status, r.due, r.keptPlace = pendingTask, at, true
	}
	m.compare("T4", m.read())
}

func (m *taskModel) skipTask(r *taskRow) {
	m.logf("skip %v", r)
	r.cancel(m.timed(func() {
		_, err := m.db.service.Skip(m.db.ctx, taskOperator, ops.ChangeRequest{ID: r.ID})
		m.must(err)
	}))
	m.compare("T4", m.read())
}

// bulkDiscard is an operation that has been previewed.
type bulkDiscard struct {
	token     string
	previewed map[string]string // the status by task ID
	started   bool
}

// advanceDiscard previews, starts or runs a bulk discard, so that other steps come between these.
func (m *taskModel) advanceDiscard(where string) {
	switch d := m.discard; {
	case d == nil:
		m.previewDiscard(where)
	case !d.started:
		_, err := m.db.service.StartOperation(m.db.ctx, taskOperator, ops.StartRequest{Token: d.token, Reason: "model", Rate: 10_000})
		if d.started = err == nil; errors.Is(err, ops.ErrRefused) {
			m.discard, err = nil, nil
		}
		m.must(err)
	default:
		m.runDiscard()
	}
}

func (m *taskModel) previewDiscard(where string) {
	preview, err := m.db.service.Preview(m.db.ctx, taskOperator, ops.PreviewRequest{Verb: ops.VerbDiscard, Where: where})
	if m.must(err); preview.Events == 0 {
		return
	}
	m.discard = &bulkDiscard{token: preview.Token, previewed: map[string]string{}}
	m.must(m.db.query(`select event_id from outbox_operation_items where operation = '`+preview.Token+`'`, func(rows *sql.Rows) error {
		var id string
		err := rows.Scan(&id)
		if r := m.rowWhere(func(r *taskRow) bool { return r.ID == id }); r != nil {
			m.discard.previewed[id] = r.status
			m.logf("preview %s: %v", where, r)
		}
		return err
	}))
}

// runDiscard requires the discard of a previewed task whose status is the same, and allows it for one that is not running.
func (m *taskModel) runDiscard() {
	m.logf("run the discard")
	at := m.timed(func() {
		_, err := m.db.runner.RunOperation(m.db.ctx, m.discard.token)
		m.must(err)
	})
	stored := m.read()
	for _, r := range m.rows {
		was := m.discard.previewed[r.ID]
		if was == r.status || was != "" && r.unfinished() && r.claim == nil && stored[r.row].status == discardedTask {
			r.cancel(at)
		}
	}
	m.discard = nil
	m.compare("T4", stored)
}

func (m *taskModel) clean() {
	queue := m.openQueue()
	at := m.timed(func() {
		n, err := queue.Clean(m.db.ctx, taskKeep)
		m.logf("clean: %d", n)
		m.must(err)
	})
	stored := m.read()
	m.rows = slices.DeleteFunc(m.rows, func(r *taskRow) bool {
		_, kept := stored[r.row]
		ends := r.finished.plus(taskKeep)
		return !r.unfinished() && (ends.to.Before(at.from) || !kept && ends.from.Before(at.to))
	})
	m.compare("T9", stored)
}

// makeOccurrenceDue gives the schedule a next time that has passed.
func (m *taskModel) makeOccurrenceDue() {
	m.occurrence.count++
	at := time.Date(2020, 1, 1, m.occurrence.count, 0, 0, 0, time.UTC)
	result, err := m.db.pool.ExecContext(m.db.ctx, fmt.Sprint(`update outbox_task_schedules set next_at = `, at.UnixMicro()))
	if m.must(err); err == nil {
		n, err := result.RowsAffected()
		m.occurrence.due = n > 0
		m.must(err)
	}
	m.logf("an occurrence is due")
}

func (m *taskModel) runSchedules(in *instance, p store.ScheduleParams) (result store.ScheduleResult, err error) {
	at := m.timed(func() { result, err = in.queue.RunSchedules(m.db.ctx, p) })
	m.must(err)
	stored, o := m.read(), &m.occurrence
	if o.due && (o.previous == nil || o.previous.status != pendingTask && o.previous.status != runningTask) {
		o.previous = m.adopt(stored, outrider.Task{Type: lowType}, at)
		m.logf("occurrence %v", o.previous)
	}
	o.due = false
	m.compare("T8", stored)
	return result, err
}
