package delivery

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// marking is the transaction that shows other relays, publishers and operators that the rows of a
// claim are claimed. It marks the delivery state of retries, and all event rows if the mapping has a
// claimed status. A row that another writer has taken first is dropped from the claim.
type marking struct {
	c         *claim
	o         *state.Outbox
	write     storekit.Write
	retries   []mapping.SortKey // sorted
	rows      []*state.Row      // empty unless the mapping has a claimed status
	postponed []*state.DeliveryState

	// Set by markRows.
	dropped map[mapping.SortKey]bool
	marked  []mapping.SortKey // in the event table
}

// newMarking prepares the marking of a claim, which also stores the postponed states.
func newMarking(c *claim, postponed []*state.DeliveryState) *marking {
	m := &marking{c: c, o: c.lease.o, postponed: postponed}
	for i := range c.rows {
		r := &c.rows[i]
		if r.State.Is(state.Waiting) {
			m.retries = append(m.retries, r.Key)
		}
		if m.o.MarksClaims() {
			m.rows = append(m.rows, r)
		}
	}
	slices.Sort(m.retries)
	m.write.Apply = m.apply
	return m
}

// needed reports whether there is anything to write. An unreadable row must be isolated.
func (m *marking) needed() bool {
	return len(m.retries)+len(m.rows)+len(m.postponed) > 0 || slices.ContainsFunc(m.c.rows, func(r state.Row) bool { return r.Unreadable != nil })
}

// markRows is the first step of the transaction.
func (m *marking) markRows(t *state.Tx) error {
	if err := m.markRetries(t); err != nil {
		return err
	}
	m.dropRejected(t.Rejected)
	known := len(t.Rejected.Rows)
	err := m.markEvents(t)
	if err == nil && len(t.Rejected.Rows) > known {
		return state.ErrRestart // later rows of the same keys were marked
	}
	return err
}

// markRetries marks the retries that are still waiting, and drops the others.
func (m *marking) markRetries(t *state.Tx) error {
	m.dropped = setOf(m.retries)
	var waiting []mapping.SortKey
	for chunk := range slices.Chunk(m.retries, mapping.MaxBatch) {
		in, args := m.o.States.In(chunk)
		found, err := state.ReadKeys(t, `select row_id from {exceptions} where source = ? and state = '`+state.Waiting+`' and `+in+t.ForUpdate(),
			append([]any{m.o.Source}, args...)...)
		if err != nil {
			return err
		}
		for _, key := range found {
			delete(m.dropped, key)
		}
		waiting = append(waiting, found...)
	}
	slices.Sort(waiting)
	return m.o.States.Update(t, waiting, `state = '`+state.Publishing+`'`)
}

// dropRejected drops the rejected and unreadable rows, and the later rows of their keys.
func (m *marking) dropRejected(rejected *state.Rejections) {
	blocked := map[string]bool{}
	for i := range m.c.rows {
		r := &m.c.rows[i]
		if r.Unreadable != nil && !m.dropped[r.Key] {
			rejected.Add(r.Key, r.Unreadable)
		}
		if why := rejected.Rows[r.Key]; why != nil {
			if !r.State.InPlace() { // Isolation.Recheck would leave it in the claimed status
				why.Class = state.ClassClaimRejected
			}
			m.dropped[r.Key], blocked[r.Record.Key] = true, r.Record.Key != ""
		} else if blocked[r.Record.Key] {
			m.dropped[r.Key] = true
		}
	}
}

// markEvents marks the remaining rows in the event table, and drops those that it cannot mark.
func (m *marking) markEvents(t *state.Tx) error {
	m.marked = nil
	rows := slices.DeleteFunc(slices.Clone(m.rows), func(r *state.Row) bool { return m.dropped[r.Key] })
	if len(rows) == 0 {
		return nil
	}
	claimed, err := m.c.lease.table.claim(t, m.c.lease.ID, rows)
	if err != nil {
		return err
	}
	var inPlace, lost []mapping.SortKey
	for _, r := range rows {
		if claimed == nil || claimed[r.Key] {
			m.marked = append(m.marked, r.Key)
			continue
		}
		m.dropped[r.Key] = true
		if _, unchanged := claimed[r.Key]; r.State.InPlace() {
			inPlace = append(inPlace, r.Key) // only its delivery state makes it claimable
		} else if r.State != nil && !unchanged {
			lost = append(lost, r.Key)
		}
	}
	if err := m.o.States.Update(t, inPlace, `state = '`+state.Waiting+`'`); err != nil {
		return err
	}
	// Another writer has claimed or changed these rows. If they become pending again, they count as new.
	return m.o.States.Delete(t, lost)
}

// record is the second step. It stores the claim, so that the marked rows are found after a crash.
func (m *marking) record(t *state.Tx) error {
	if c := m.c; len(m.marked) > 0 {
		if err := m.o.Claims.Insert(t, c.lease.ID, c.number, false, c.Alone, m.marked); err != nil {
			return err
		}
	}
	return m.o.States.Put(t, m.postponed)
}

// apply updates the claim after the transaction has committed.
func (m *marking) apply() {
	c, l := m.c, m.c.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	c.marked = len(m.retries)+len(m.rows) > 0
	if len(m.retries) > 0 {
		l.states.Store(nil)
	}
	for _, r := range m.rows {
		r.Version++
	}
	l.dropRows(c, m.dropped)
	if m.write.Recovered() { // the relay received an error instead of the claim
		l.claims.forgotten = append(l.claims.forgotten, c)
	}
}

// unmarkForgotten undoes the marking of forgotten claims. The caller holds writing.
func (l *lease) unmarkForgotten(ctx context.Context) error {
	forgotten := l.forgottenClaims()
	if len(forgotten) == 0 {
		return nil
	}
	w := &storekit.Write{Apply: func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.claims.forgotten = l.claims.forgotten[len(forgotten):]
	}}
	return l.write(ctx, w, func(t *state.Tx) error {
		for _, c := range forgotten {
			if err := l.unmark(t, c); err != nil {
				return err
			}
		}
		return nil
	})
}

func (l *lease) unmark(t *state.Tx, c *claim) error {
	var released, retries []mapping.SortKey
	for i := range c.rows {
		r := &c.rows[i]
		if !r.State.InPlace() {
			released = append(released, r.Key)
		}
		if r.State.Is(state.Waiting) {
			retries = append(retries, r.Key)
		}
	}
	err := l.o.States.Update(t, retries, `state = case when state = '`+state.Publishing+`' and slow = 0 then '`+state.Waiting+`' else state end`)
	if err != nil {
		return err
	}
	if err := l.table.release(t, l.ID, released); err != nil {
		return err
	}
	return l.o.Claims.Delete(t, l.ID, c.number)
}
