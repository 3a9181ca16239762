package delivery

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// Commit implements store.Session.
func (s *session) Commit(ctx context.Context, p store.CommitParams) error {
	l := s.leases.Get(p.Lease)
	if l == nil {
		return store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	if l.writes.AlreadyCommitted(p) {
		return nil
	}
	m := &commit{l: l, unsent: p.Unsent}
	if err := m.plan(p); err != nil {
		return fmt.Errorf("rowstore: %w", err)
	}
	if err := l.writeBatch(ctx, &storekit.Write{Params: p, Apply: m.apply}, m.writeEvents, m.writeStates, m.writeRecords, m.startClaims); err != nil {
		return err
	}
	s.svc.reuse.Remember(ctx, slices.DeleteFunc(m.delivered, func(r *state.Row) bool { return m.isResent(r.Key) }))
	return nil
}

// commit has the changes of one call of Commit.
type commit struct {
	l       *lease
	started []*claim
	settled []*claim // for the first time
	results []result
	unsent  []*outrider.Record // see store.CommitParams

	delivered   []*state.Row
	undelivered []state.Undelivered
	cleared     []mapping.SortKey      // delivered rows that have a delivery state
	released    []mapping.SortKey      // rows that become pending again
	states      []*state.DeliveryState // Due and LastFailure are relative to the time of the commit

	// Set by writeEvents.
	resent    []state.ChangedRow     // delivered rows that have changed and must be sent again
	exhausted []*state.DeliveryState // of those that have changed too often

	marked map[*claim][]*state.Row // set by startClaims: the rows of tentative claims
}

// result is the outcome of one row.
type result struct {
	claim   *claim
	row     *state.Row
	outcome *store.Outcome
}

func (m *commit) isResent(key mapping.SortKey) bool {
	return slices.ContainsFunc(m.resent, func(c state.ChangedRow) bool { return c.Sent.Key == key })
}

// plan validates the parameters and computes the changes.
func (m *commit) plan(p store.CommitParams) error {
	if err := storekit.ValidateCommit(p); err != nil {
		return err
	}
	l := m.l
	l.mu.Lock()
	defer l.mu.Unlock()
	unsettled := l.claims.fresh
	for i := range p.Settle {
		s := &p.Settle[i]
		c, ok := s.Claim.Driver.(*claim)
		if !ok || c.lease != l {
			return storekit.ErrForeignClaim
		}
		if !c.settled {
			if c.Kind == store.Fresh {
				if len(unsettled) == 0 || unsettled[0] != c || !c.started {
					return storekit.ErrSettleOrder
				}
				unsettled = unsettled[1:]
			}
			m.settled = append(m.settled, c)
		}
		for i := range s.Outcomes {
			if o := &s.Outcomes[i]; o.State != store.Unchanged {
				m.planRow(c, &c.rows[i], o)
			}
		}
	}
	for _, start := range p.Start {
		c, ok := start.Driver.(*claim)
		if !ok || c.lease != l || c.started || c.settled {
			return storekit.ErrNotOutstanding
		}
		m.started = append(m.started, c)
	}
	return nil
}

func (m *commit) planRow(c *claim, r *state.Row, o *store.Outcome) {
	m.results = append(m.results, result{c, r, o})
	hasState := r.State != nil || c.settled // a row of a settled claim was stored as a slow delivery
	switch o.State {
	case store.Published:
		if m.delivered = append(m.delivered, r); hasState {
			m.cleared = append(m.cleared, r.Key)
		}
		return
	case store.Pending, store.Scheduled:
		if m.released = append(m.released, r.Key); !hasState {
			return // as if it had never been claimed
		}
	}
	x := state.NewState(&r.Row)
	if r.State != nil {
		*x = *r.State
		x.Slow = false
	}
	switch o.State {
	case store.InHand:
		x.State, x.Slow = state.Publishing, true
	case store.Waiting, store.Failed:
		m.undelivered = append(m.undelivered, state.Undelivered{Row: &r.Row, Outcome: o})
		if x.Message == "" || x.InPlace() || !cause.IsRelease(o.Class, o.Message) { // a release keeps the last error
			x.Class, x.Message, x.LastFailure = o.Class, store.CutText(o.Message), state.FailedNow
		}
		x.State, x.Due, x.Attempts, x.Waited = state.Waiting, storekit.CeilMicros(o.Due), o.Attempts, o.Waited.Microseconds()
		x.Starts, x.RecoveryBatch, x.Redeliver = r.Record.Starts, 0, false
		if o.State == store.Failed {
			x.State, x.Due = state.Failed, 0
		}
	default: // it stays behind an earlier row of its key; its delivery record says whether it was sent
		if x.State == state.Waiting {
			x.Due = 0 // at once
		} else {
			x.State, x.Redeliver = state.Pending, x.Redeliver || c.settled
		}
	}
	x.SetBlocking(m.l.o.Spec, o.Free)
	m.states = append(m.states, x)
}

// writeEvents deletes the settled claims and writes the outcomes to the event table.
func (m *commit) writeEvents(t *state.Tx) (err error) {
	o, table, lease := m.l.o, m.l.table, m.l.ID
	for _, c := range m.settled {
		if err := o.Claims.Delete(t, lease, c.number); err != nil {
			return err
		}
	}
	if m.resent, err = table.markDelivered(t, lease, m.delivered); err != nil {
		return err
	}
	if err := o.States.Delete(t, m.cleared); err != nil {
		return err
	}
	if err := table.markUndelivered(t, lease, m.undelivered); err != nil {
		return err
	}
	if m.exhausted, err = o.Revisions.FailExhausted(t, lease, m.resent); err != nil {
		return err
	}
	// Rows are released last, so that of two conflicting rows of a key the earlier one is accepted.
	released := slices.Clone(m.released)
	for _, c := range m.resent {
		if !c.Exhausted() {
			released = append(released, c.Sent.Key)
		}
	}
	if err := table.release(t, lease, released); err != nil {
		return err
	}
	for _, r := range m.results {
		if !m.isResent(r.row.Key) {
			t.Rejected.SetOutcome(r.row.Key, r.outcome)
		}
	}
	for _, x := range m.exhausted {
		t.Rejected.SetOutcome(x.Key, &store.Outcome{State: store.Failed, Attempts: x.Attempts, Class: x.Class, Message: x.Message})
	}
	return nil
}

// writeStates writes the delivery state, with times from the database's clock.
func (m *commit) writeStates(t *state.Tx) error {
	states := slices.Concat(m.states, m.exhausted)
	if len(states) == 0 {
		return nil
	}
	var now int64
	if err := t.Row([]any{&now}, `select `+t.Now()); err != nil {
		return err
	}
	for i, planned := range states {
		x := *planned // the transaction can be repeated
		if x.State == state.Waiting {
			x.Due += now
		}
		if x.LastFailure == state.FailedNow {
			x.LastFailure = now
		}
		states[i] = &x
	}
	return m.l.o.States.Put(t, states)
}

// writeRecords writes the delivery records.
func (m *commit) writeRecords(t *state.Tx) error {
	ses := m.l.ses
	var none store.Outcome
	changed := store.Outcome{State: store.Pending, Attempted: store.DeliveryUnknown}
	return ses.svc.records.Insert(t, ses.params.Relay, len(m.results)+len(m.unsent), func(i int) (*outrider.Record, *store.Outcome) {
		if i >= len(m.results) {
			return m.unsent[i-len(m.results)], deliverylog.Withdrawal()
		}
		switch r := m.results[i]; {
		case r.outcome.State != store.Published:
			return &r.row.Record, r.outcome
		case m.isResent(r.row.Key) && !r.outcome.Filtered: // only its previous content was confirmed
			return &r.row.Record, &changed
		case m.isResent(r.row.Key),
			ses.o.Delivered == mapping.ByDelete && r.outcome.Attempted == "": // an operation must learn that its event was filtered out
			return &r.row.Record, &none
		default:
			return &r.row.Record, r.outcome
		}
	}, func(i int) *state.Row { return m.results[i].row })
}

// apply updates the tracker after the transaction has committed.
func (m *commit) apply() {
	l := m.l
	defer l.o.Revisions.Report(m.resent)
	l.ses.svc.requeues.Delivered(&l.highest, m.delivered)
	l.mu.Lock()
	defer l.mu.Unlock()
	m.applyStarts()
	if len(m.states)+len(m.exhausted)+len(m.cleared) > 0 {
		l.states.Store(nil)
	}
	for _, c := range m.resent {
		l.pauseKey(c.Sent.Record.Key)
	}
	for _, r := range m.results {
		if !storekit.UnblocksKey(r.outcome) {
			l.pauseKey(r.row.Record.Key)
		}
		if r.outcome.State == store.InHand {
			r.claim.slow++
			continue
		}
		if r.claim.settled {
			r.claim.slow--
		}
		l.releaseRow(r.row.Key)
	}
	for _, c := range m.settled {
		l.claims.settle(c)
	}
	for _, r := range m.results {
		l.claims.updateDetached(r.claim)
	}
}
