package model

import (
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// take makes one claim, and checks its result.
func (m *taskModel) take(in *instance, p store.TakeParams) (results []store.TakeResult, err error) {
	refused, sent := make([]bool, len(p.Types)), p
	sent.Types = slices.Clone(p.Types)
	for i, one := range p.Types {
		if one.Admit != nil {
			sent.Types[i].Admit = func(index int, t *store.Task) bool {
				refused[i] = !one.Admit(index, t)
				return !refused[i]
			}
		}
	}
	at, onRates := m.onRateClock(func() {
		for i, one := range p.Types {
			sent.Types[i].Rates = m.sinceLastShift(one.Rates)
		}
		results, err = in.queue.Take(m.db.ctx, sent)
	})
	m.must(err)
	stored := m.read()
	unrecorded := 0
	for _, s := range p.Outcomes {
		if r := m.claimedRow(s.Task); !s.Recorded {
			unrecorded++
		} else if m.checkFence("a success", r, nil); r != nil {
			m.settle(r, s.Outcome, false, at)
		}
	}
	claimed := tasksOf(results)
	m.releaseExpired(stored, claimed, at)
	m.checkPriority(claimed, at)
	for _, t := range claimed {
		m.claim(in, t, at)
		m.checkGroupRate(t, onRates)
	}
	for _, t := range claimed {
		m.checkOrder(t, at)
		m.checkTurn(t, at)
	}
	m.checkLimits(in, p, results, onRates)
	for i, result := range results {
		if refused[i] {
			m.counts.refused++
		} else if len(result.Tasks) == 0 {
			m.checkEmpty(p, results, i, unrecorded, at)
		}
	}
	if n := len(m.claimsOf(in)); n > m.concurrency+m.prefetch {
		m.violate("T2: a worker has %d claims", n)
	} else if n > m.concurrency {
		m.counts.prefetched += min(len(claimed), n-m.concurrency)
	}
	m.compare("T1", stored)
	return results, err
}

func hasTasks(result store.TakeResult) bool { return len(result.Tasks) > 0 }

func tasksOf(results []store.TakeResult) (tasks []*store.Task) {
	for _, result := range results {
		tasks = append(tasks, result.Tasks...)
	}
	return tasks
}

// checkPriority checks that no task takes a shared limit from a higher type. A recovered task keeps the slot that it has.
func (m *taskModel) checkPriority(claimed []*store.Task, at span) {
	for _, t := range claimed {
		if priorityOf(t.Type) > 0 || !m.sharesLimit(t.Type) || t.Again && m.hasSharedSlots(t.Type) {
			continue
		}
		for _, higher := range []string{highType, highPeer} {
			if other := m.startable(higher, at); other != nil {
				m.violate("T7: row %s took a shared limit from %v", t.Row, other)
			}
		}
	}
}

// checkLimits checks the starts and charges of all types of a claim.
func (m *taskModel) checkLimits(in *instance, p store.TakeParams, results []store.TakeResult, at span) {
	served := 0
	for _, recovery := range []bool{true, false} {
		for i, result := range results {
			if !hasTasks(result) || result.Tasks[0].Again != recovery {
				continue
			}
			m.planStarts(in, p.Ahead, p.Types[i], result.Tasks, at)
			m.checkRates(p.Types[i].Rates, result.Tasks, at)
			m.checkCost(p.Types[i].Type, len(result.Tasks), at)
			served++
		}
	}
	if served > 1 {
		m.counts.mixed++
	}
}

// checkEmpty checks that the type at index i has a reason to get no task. If that is the size of the claim, no later type has overtaken it.
func (m *taskModel) checkEmpty(p store.TakeParams, results []store.TakeResult, i, unrecorded int, at span) {
	one, wait := p.Types[i], results[i].Wait
	switch wait.Reason {
	case store.WaitConcurrency:
		if min(one.Size, one.Room) > unrecorded && one.Room >= p.Size && slices.ContainsFunc(results[i+1:], hasTasks) {
			m.violate("T1: the type %s has not had its turn", one.Type)
		}
		return
	case store.WaitSharedConcurrency, store.WaitGroupRate, store.WaitCost:
		m.counts.reached[wait.Reason]++
	default:
	}
	if r := m.startable(one.Type, at); r != nil && wait.For == 0 {
		m.violate("T1: a claim found nothing, although %v can start", r)
	}
}

func (m *taskModel) forecast(in *instance, claims []store.TypeParams, within time.Duration) (forecast map[string]bool) {
	at, _ := m.onRateClock(func() { forecast = in.queue.Forecast(m.db.ctx, claims, within) })
	for taskType, due := range forecast {
		if r := m.startable(taskType, at); r != nil && !due {
			m.violate("T1: the forecast found nothing, although %v can start", r)
		}
	}
	return forecast
}

// releaseExpired models a side effect of a claim: it can end the expired claims of replaced and canceled tasks.
func (m *taskModel) releaseExpired(stored map[string]storedTask, claimed []*store.Task, at span) {
	for _, r := range m.rows {
		if r.claim == nil || !r.replaced() && !r.claim.canceled || r.claim.expires.from.After(at.to) {
			continue
		}
		if stored[r.row].status != runningTask || slices.ContainsFunc(claimed, func(t *store.Task) bool { return t.Row == r.row }) {
			m.logf("release %v", r)
			r.release(at)
		}
	}
}

func (r *taskRow) release(at span) {
	if r.replaced() && r.due.to.Before(at.to) { // the replacement has waited for the attempt
		r.due.to = at.to
	}
	canceled := r.claim.canceled
	if r.status, r.claim = pendingTask, nil; canceled {
		r.cancel(at)
	}
}

func (m *taskModel) claim(in *instance, t *store.Task, at span) {
	r := m.rowWhere(func(r *taskRow) bool { return r.ID == t.ID })
	m.logf("claim %v again=%t attempt=%d", r, t.Again, t.Attempts)
	switch {
	case r == nil || r.status != pendingTask && r.status != runningTask:
		m.violate("T3: task %s was claimed, although it is replaced or finished: %v", t.ID, r)
		return
	case r.claim != nil && r.claim.expires.from.After(at.to):
		m.violate("T2: %v was claimed twice", r)
	case r.claim == nil && r.due.from.After(at.to):
		m.violate("T3: %v was claimed %v early", r, r.due.from.Sub(at.to))
	case t.Again != (r.claim != nil) || t.Attempts != r.attempts+1:
		m.violate("T5: %v has used %d attempts, but was claimed as attempt %d with Again=%t", r, r.attempts, t.Attempts, t.Again)
	case r.claim == nil && !m.hasSlot(r):
		m.violate("T6: %v was claimed without a free slot", r)
	}
	if r.status = runningTask; t.Uncounted != (t.Again && t.Attempts > m.maxAttempts) {
		m.violate("T5: attempt %d of %v has Uncounted=%t", t.Attempts, r, t.Uncounted)
	} else if !t.Uncounted {
		r.attempts++
	}
	r.claim = &taskClaim{task: t, owner: in, madeAt: m.elapsed, expires: at.plus(rowstore.OutboxTasks.StuckAfter)}
}

func (m *taskModel) hasSlot(r *taskRow) bool {
	claims := m.rowsWhere(func(other *taskRow) bool { return other.claim != nil && other.Type == r.Type && other.Group == r.Group })
	limit := m.groupLimitOf(r.Type)
	return (r.Group == "" || limit == 0 || len(claims) < limit) && m.leavesSlot(r.Type, m.rowsWhere(func(other *taskRow) bool { return other.claim != nil }))
}

// startable returns the task of a type that certainly could have been claimed and has the highest priority, or nil.
func (m *taskModel) startable(taskType string, at span) (best *taskRow) {
	for _, r := range m.rows {
		if r.Type == taskType && r.status == pendingTask && r.due.to.Before(at.from) && m.hasSlot(r) && m.ratesAllow(r, m.rateCall) && (best == nil || r.Priority > best.Priority) {
			best = r
		}
	}
	return best
}

func (m *taskModel) checkOrder(t *store.Task, at span) {
	r := m.rowWhere(func(r *taskRow) bool { return r.ID == t.ID })
	if other := m.startable(t.Type, at); r != nil && !t.Again && other != nil && other.Priority > r.Priority {
		m.violate("T7: %v was claimed before %v", r, other)
	}
}

// checkTurn checks that a task overtakes none of its type, priority and group that became due before it.
func (m *taskModel) checkTurn(t *store.Task, at span) {
	r := m.claimedRow(t)
	if r == nil || t.Again || r.keptPlace {
		return
	}
	lane := m.rowsWhere(func(other *taskRow) bool {
		return other.Type == r.Type && other.Priority == r.Priority && other.Group == r.Group && (other.status == pendingTask || other.status == runningTask)
	})
	replacements := slices.ContainsFunc(lane, func(other *taskRow) bool { return other.keptPlace })
	for _, other := range lane {
		due := other.due.to
		if r.timed && (!other.timed || other.keptPlace) {
			if replacements { // one that has kept its place delays the tasks behind it until its own time
				continue
			}
			due = due.Add(m.elapsed - other.addedAt) // a store can remember created_at from before the shifts
		}
		if other.status == pendingTask && due.Before(r.due.from) && due.Before(at.from) {
			m.violate("T1: %v overtook %v, which became due %v earlier", r, other, r.due.from.Sub(other.due.to))
		}
	}
}

// claimedRow returns nil if the claim is no longer current.
func (m *taskModel) claimedRow(t *store.Task) *taskRow {
	return m.rowWhere(func(r *taskRow) bool { return r.claim != nil && r.claim.task == t && r.claim.owner != nil })
}

func (m *taskModel) checkFence(what string, r *taskRow, err error) {
	if r == nil && !errors.Is(err, store.ErrFenced) || r != nil && err != nil {
		m.violate("T2: %s of %v returned %v", what, r, err)
	}
}

func (m *taskModel) renew(in *instance, t *store.Task) (until time.Time, err error) {
	at := m.timed(func() { until, err = in.queue.Renew(m.db.ctx, t) })
	r := m.claimedRow(t)
	if m.checkFence("a renewal", r, err); r != nil {
		r.claim.expires = at.plus(rowstore.OutboxTasks.StuckAfter)
	}
	return until, err
}

func (m *taskModel) countAttempt(in *instance, t *store.Task) (err error) {
	at := m.timed(func() { err = in.queue.CountAttempt(m.db.ctx, t) })
	r := m.claimedRow(t)
	if m.checkFence("the count of an attempt", r, err); r != nil {
		r.claim.expires = at.plus(rowstore.OutboxTasks.StuckAfter)
		r.attempts = t.Attempts
	}
	return err
}

// started checks the handlers of a group and of the shared slots, including those whose worker has ended.
func (m *taskModel) started(t *store.Task, others []string) {
	m.logf("start %s %s group=%q", shortID(t.ID), t.Type, t.Group)
	running := m.rowsWhere(func(r *taskRow) bool {
		return slices.Contains(others, r.ID) && r.Type == t.Type && r.Group == t.Group && !r.gaveUpSlot
	})
	r, limit := m.claimedRow(t), m.groupLimitOf(t.Type)
	if m.checkStart(t); r == nil {
		return
	}
	if m.checkNotStopped(r); !r.replaced() && r.attempts != t.Attempts {
		m.violate("T5: attempt %d of %v started with %d attempts stored", t.Attempts, r, r.attempts)
	}
	if r.claim.started = true; !r.replaced() && t.Group != "" && limit > 0 && len(running) >= limit {
		m.violate("T6: task %s started while the handler of %v was running", shortID(t.ID), running[0])
	}
	running = m.rowsWhere(func(r *taskRow) bool { return slices.Contains(others, r.ID) && !r.gaveUpSlot })
	if !r.replaced() && !m.leavesSlot(t.Type, running) {
		m.violate("T6: task %s started beside the handlers of %v", shortID(t.ID), running)
	}
}

func (m *taskModel) returned(t *store.Task, err error) {
	m.logf("return %s: %v", shortID(t.ID), err)
	if r := m.claimedRow(t); r != nil {
		r.claim.returned = &err
	}
}

func (m *taskModel) end(in *instance, t *store.Task, o store.Outcome) (err error) {
	at := m.timed(func() { err = in.queue.End(m.db.ctx, t, o) })
	stored, r := m.read(), m.claimedRow(t)
	m.endLimits(in, t, o)
	if m.checkFence("the outcome", r, err); r != nil {
		m.settle(r, o, stored[r.row].status == runningTask, at)
		m.returnRates(t, o)
	}
	m.compare("T5", stored)
	return err
}

// settle applies an outcome. passedOn reports that the row is still claimed, which only a task with a slot may be.
func (m *taskModel) settle(r *taskRow, o store.Outcome, passedOn bool, at span) {
	m.logf("end %v: %v attempts=%d %s", r, o.State, o.Attempts, o.Message)
	c := r.claim
	m.checkOutcome(c, o)
	if r.replaced() {
		r.release(at)
		return
	}
	switch r.attempts = o.Attempts; {
	case o.State == store.Published:
		r.status, r.claim, r.finished = doneTask, nil, at
	case passedOn && c.returned == nil && (r.Group != "" && m.groupLimitOf(r.Type) > 0 || m.hasSharedSlots(r.Type)):
		c.owner, c.expires = nil, at
	case o.State == store.Failed && !c.canceled:
		r.status, r.claim, r.gaveUpSlot, r.freed = failedTask, nil, c.returned == nil, true
	case o.Interrupted && o.Due == 0:
		r.release(at)
	case o.State == store.Waiting && o.Class != "" && o.Attempts == c.task.Attempts:
		o.Due = max(o.Due, m.retryDelay())
		fallthrough
	case o.State == store.Waiting:
		r.due, r.timed, r.keptPlace = at.plus(o.Due), true, false
		fallthrough
	default:
		r.release(at)
	}
}

// checkOutcome compares an outcome with what the handler has returned.
func (m *taskModel) checkOutcome(c *taskClaim, o store.Outcome) {
	attempt := c.task.Attempts
	want := store.Outcome{State: store.Waiting, Attempts: attempt}
	switch {
	case c.returned == nil && o.State == store.Failed && attempt > m.maxAttempts+1:
		want = store.Outcome{State: store.Failed, Attempts: m.maxAttempts}
	case c.returned == nil && o.State == store.Pending:
		want = store.Outcome{State: store.Pending, Attempts: attempt - 1}
		if m.counts.released++; c.stopSeen {
			m.counts.stopped++
		}
	case c.stopSeen && o.State == store.Discarded && (c.returned == nil || *c.returned != nil):
		want.State = store.Discarded
	case c.returned != nil && errors.Is(*c.returned, task.ErrCanceled):
		want.State = store.Discarded
	case c.returned == nil, *c.returned != nil && o.Class == "":
		want.Attempts--
	case *c.returned == nil:
		want.State = store.Published
	case o.Class == string(sink.ClassRefused), attempt >= m.maxAttempts:
		want.State = store.Failed
	}
	if o.State != want.State || o.Attempts != want.Attempts {
		m.violate("T5: attempt %d of task %s ended as %v with %d attempts, want %v with %d", attempt, shortID(c.task.ID), o.State, o.Attempts, want.State, want.Attempts)
	}
}
