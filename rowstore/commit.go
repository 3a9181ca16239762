package rowstore

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Commit implements store.Session.
func (ses *session) Commit(ctx context.Context, p store.CommitParams) error {
	l := ses.leases.Get(p.Lease)
	if l == nil {
		return store.ErrFenced
	}
	if hasFreshClaim(p) {
		defer ses.st.work.begin()()
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	if l.writes.AlreadyCommitted(p) {
		return nil
	}
	pl := &plan{l: l}
	if err := pl.build(p); err != nil {
		return fmt.Errorf("rowstore: %w", err)
	}
	if err := l.write(ctx, &storekit.Write{Params: p, Apply: pl.apply}, pl.write); err != nil {
		return err
	}
	ses.st.rememberFirstRows(ctx, slices.DeleteFunc(pl.published, func(r *row) bool { return pl.isResent(r.at) }))
	return nil
}

// plan is what one commit changes.
type plan struct {
	l       *lease
	started []*claim
	settled []*claim  // for the first time
	ends    []outcome // of rows

	published []*row       // that are done
	cleared   []place      // of those, the ones of which something else was said
	back      []place      // that are pending again
	changed   []*exception // with due and last counted from now

	resent []changedRow // of published, the rows that changed meanwhile and stay pending; set by write
}

func (p *plan) isResent(id place) bool {
	return slices.ContainsFunc(p.resent, func(c changedRow) bool { return c.sent.at == id })
}

// outcome is what becomes of a row.
type outcome struct {
	c *claim
	r *row
	o *store.Outcome
}

// build works out the changes.
func (p *plan) build(c store.CommitParams) error {
	if err := storekit.ValidateCommit(c); err != nil {
		return err
	}
	l := p.l
	l.mu.Lock()
	defer l.mu.Unlock()
	open := l.open
	for i := range c.Settle {
		s := &c.Settle[i]
		d, ok := s.Claim.Driver.(*claim)
		if !ok || d.l != l {
			return storekit.ErrForeignClaim
		}
		if !d.settled {
			if d.claim.Kind == store.Fresh {
				if len(open) == 0 || open[0] != d || !d.started {
					return storekit.ErrSettleOrder
				}
				open = open[1:]
			}
			p.settled = append(p.settled, d)
		}
		for i := range s.Outcomes {
			if o := &s.Outcomes[i]; o.State != store.Unchanged {
				p.end(outcome{d, &d.rows[i], o})
			}
		}
	}
	for _, c := range c.Start {
		d, ok := c.Driver.(*claim)
		if !ok || d.l != l || d.started || d.settled {
			return storekit.ErrNotOutstanding
		}
		p.started = append(p.started, d)
	}
	return nil
}

// end notes what is written of a row.
func (p *plan) end(e outcome) {
	p.ends = append(p.ends, e)
	r, o := e.r, e.o
	switch o.State {
	case store.Published:
		p.published = append(p.published, r)
		if r.x != nil || e.c.settled { // it was slow
			p.cleared = append(p.cleared, r.at)
		}
		return
	case store.Pending, store.Scheduled:
		p.back = append(p.back, r.at)
		if r.x == nil && !e.c.settled {
			return // as if it had never been read
		}
	}
	x := r.newException()
	if r.x != nil {
		*x = *r.x
		x.slow = false
	}
	switch o.State {
	case store.InHand:
		x.state, x.slow = publishing, true
	case store.Waiting, store.Failed:
		x.state, x.due, x.last = waiting, storekit.CeilMicros(o.Due), 1
		x.attempts, x.waited, x.class, x.message = o.Attempts, o.Waited.Microseconds(), o.Class, store.CutText(o.Message)
		x.starts, x.together, x.again = r.rec.Starts, 0, false
		if o.State == store.Failed {
			x.state, x.due = failed, 0
		}
	default: // it was not sent, or not for certain
		if x.state == waiting {
			x.due = 0 // from now
		} else {
			x.state, x.again = pending, true
		}
	}
	x.stands(p.l.st.events, o.Free)
	p.changed = append(p.changed, x)
}

// write makes the changes in the database.
func (p *plan) write(t *tx) (err error) {
	e, lease := p.l.st.events, p.l.ID
	for _, c := range p.settled {
		if _, err := t.exec(`delete from {claims} where lease = ? and claim = ?`, lease, c.no); err != nil {
			return err
		}
	}
	if p.resent, err = e.publish(t, lease, p.published); err != nil {
		return err
	}
	if err := e.eachOf(t, p.cleared, `delete from {exceptions}`); err != nil {
		return err
	}
	for _, x := range p.ends {
		var err error
		switch x.o.State {
		case store.Waiting:
			err = e.retry(t, lease, x.r, x.o)
		case store.Failed:
			err = e.fail(t, lease, x.r, x.o)
		}
		if err != nil {
			return err
		}
	}
	exhausted, err := e.failExhausted(t, lease, p.resent)
	if err != nil {
		return err
	}
	// Last, so that of two conflicting rows of a key the earlier one is accepted.
	back := slices.Clone(p.back)
	for _, c := range p.resent {
		if !c.exhausted() {
			back = append(back, c.sent.at)
		}
	}
	if err := e.giveBack(t, lease, back); err != nil {
		return err
	}
	for _, x := range p.ends {
		if !p.isResent(x.r.at) {
			t.rejected.describe(x.r.at, x.o)
		}
	}
	if err := p.writeChanged(t, slices.Concat(p.changed, exhausted)); err != nil {
		return err
	}
	if err := p.recordDeliveries(t); err != nil {
		return err
	}
	for _, c := range p.started {
		if err := c.start(t); err != nil {
			return err
		}
	}
	return nil
}

// start notes that a claim is about to be sent.
func (c *claim) start(t *tx) error {
	if !c.l.st.events.marks() {
		ids := make([]place, len(c.rows))
		for i := range c.rows {
			ids[i] = c.rows[i].at
		}
		return c.note(t, ids, true)
	}
	_, err := t.exec(`update {claims} set started = 1, alone = ? where lease = ? and claim = ?`, bit(c.claim.Alone), c.l.ID, c.no)
	return err
}

// writeChanged writes exceptions, with instants by the database's clock.
func (p *plan) writeChanged(t *tx, changed []*exception) error {
	if len(changed) == 0 {
		return nil
	}
	var at int64
	if err := t.row([]any{&at}, `select `+t.now); err != nil {
		return err
	}
	xs := make([]*exception, len(changed))
	for i, c := range changed {
		x := *c
		if x.state == waiting {
			x.due += at
		}
		if x.last == 1 {
			x.last = at
		}
		xs[i] = &x
	}
	return p.l.st.events.putExceptions(t, xs)
}

// apply makes the changes in memory.
func (p *plan) apply() {
	l := p.l
	defer l.st.reportChanged(p.resent)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range p.started {
		c.started = true
	}
	for _, c := range p.resent {
		l.stop(c.sent.rec.Key)
	}
	for _, e := range p.ends {
		key := e.r.rec.Key
		if !storekit.UnblocksKey(e.o) {
			l.stop(key)
		}
		if e.o.State == store.InHand {
			e.c.left++
			continue
		}
		if e.c.settled {
			e.c.left--
		}
		l.letGo(e.r.at)
	}
	for _, c := range p.settled {
		c.settled = true
		if c.claim.Kind == store.Fresh {
			l.open = slices.DeleteFunc(l.open, func(x *claim) bool { return x == c })
		}
		delete(l.dues, c)
	}
	for _, e := range p.ends {
		if e.c.left > 0 {
			l.asides[e.c] = struct{}{}
		} else {
			delete(l.asides, e.c)
		}
	}
}
