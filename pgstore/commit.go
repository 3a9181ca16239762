package pgstore

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/store"
)

type commandTag = pgconn.CommandTag

// Commit implements store.Session.
func (ses *session) Commit(ctx context.Context, p store.CommitParams) (err error) {
	defer ses.st.explain(&err)
	l := ses.leases.Get(p.Lease)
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
	return l.commit(ctx, p, p)
}

// commit writes with the lease's writing lock held. asked is what it may be repeated
// as, if it was asked for.
func (l *lease) commit(ctx context.Context, p, asked store.CommitParams) error {
	l.mu.Lock()
	pl := newPlan(l)
	err := pl.build(p)
	l.mu.Unlock()
	if err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	what := &storekit.Write{Params: asked, Apply: pl.apply}
	st := l.ses.st
	return st.deliveryLog.Commit(ctx, overrideConn(st.pool), p.Settle, func(records []deliverylog.Record) error {
		pl.deliveries = records
		first, others, err := pl.statements()
		if err != nil {
			return err
		}
		return l.write(ctx, what, first, others...)
	})
}

// plan is what one commit changes: in the database by statements, in memory by
// apply, once it is known to be written.
type plan struct {
	l       *lease
	done    position
	open    []*fresh // what stays in hand
	redo    []page   // what is to be read again, as of open
	started []*fresh
	settled []*fresh
	dues    []*due // settled for the first time
	alone   *due   // started with nothing beside it

	put     map[int64]storekit.DeliveryState
	drop    []int64
	keys    map[string]*heldKey
	lows    map[string]int64
	stopped map[string]bool // keys held from a record of a settled page on
	dropKey []string
	// rejoined is how many of the lease's rejoined keys are in dropKey; a claim
	// beside the commit can add more.
	rejoined int
	passed   []int64
	journal  storekit.Journal

	deliveries []deliverylog.Record
}

func newPlan(l *lease) *plan {
	return &plan{l: l, done: l.done, open: l.open, redo: l.redo, put: map[int64]storekit.DeliveryState{}, keys: map[string]*heldKey{}, lows: map[string]int64{}, stopped: map[string]bool{}}
}

// build works out the changes. Called with mu held.
func (p *plan) build(c store.CommitParams) error {
	if err := storekit.ValidateCommit(c); err != nil {
		return err
	}
	for i := range c.Settle {
		s := &c.Settle[i]
		switch d := s.Claim.Driver.(type) {
		case *fresh:
			if d.settled {
				p.later(s, d.ids)
				continue
			}
			p.passEmpty()
			if len(p.open) == 0 || p.open[0] != d || !d.started {
				return storekit.ErrSettleOrder
			}
			p.settleFresh(d, s)
		case *due:
			if d.settled {
				p.later(s, d.ids())
				continue
			}
			p.settleDue(d, s)
		default:
			return storekit.ErrForeignClaim
		}
	}
	p.passEmpty()
	for _, c := range c.Start {
		if f, ok := c.Driver.(*fresh); ok {
			if !slices.Contains(p.open, f) {
				return storekit.ErrNotOutstanding
			}
			p.started = append(p.started, f)
		}
		if d, ok := c.Driver.(*due); ok && c.Alone {
			p.alone = d
		}
	}
	p.rejoined = len(p.l.rejoined)
	p.dropKey = append(p.dropKey, p.l.rejoined...)
	return nil
}

// passEmpty settles claims without records at the head of what is in hand.
func (p *plan) passEmpty() {
	for len(p.open) > 0 && len(p.open[0].records.Records) == 0 {
		p.settleFresh(p.open[0], &store.Settlement{})
	}
}

// key is a held key as the plan has it so far, to be changed; nil if it is not
// held.
func (p *plan) key(name string) *heldKey {
	if k, ok := p.keys[name]; ok {
		return k
	}
	if k := p.l.held[name]; k != nil && name != "" {
		copied := *k
		copied.noted = true // by this commit
		p.keys[name] = &copied
		return &copied
	}
	return nil
}

// peek is key to be looked at only.
func (p *plan) peek(name string) *heldKey {
	if k, ok := p.keys[name]; ok {
		return k
	}
	if name == "" {
		return nil
	}
	return p.l.held[name]
}

// settleFresh ends a page: what is not done becomes an exception, and its key is
// held back from there.
func (p *plan) settleFresh(f *fresh, s *store.Settlement) {
	p.open = p.open[1:]
	p.done = f.after
	p.settled = append(p.settled, f)
	for i := range s.Outcomes {
		o := &s.Outcomes[i]
		if o.State == store.Published {
			continue
		}
		rec, id := &f.records.Records[i], f.ids[i]
		if rec.Unordered {
			p.except(rec, id, o)
			continue
		}
		if k := p.peek(rec.Key); k != nil && (k.born < f.no || k.born == f.no && k.at < id) {
			// Held since before, or behind the one that stopped it: it is read
			// again by its key.
			p.passOver(f, k, id)
			continue
		}
		if storekit.UnblocksKey(o) {
			p.except(rec, id, o)
			continue
		}
		p.hold(f, rec, id, o)
	}
	for i := range f.scheduled {
		r := &f.scheduled[i]
		if k := p.peek(r.rec.Key); k != nil && (k.born < f.no || k.born == f.no && k.at < r.id) {
			p.passOver(f, k, r.id) // the key's own reading comes to it
			continue
		}
		p.put[r.id] = storekit.Delayed(r.rec)
	}
	for _, r := range f.passed {
		if k := p.peek(r.key); k != nil && (k.born < f.no || k.born == f.no && k.at < r.id) {
			p.passOver(f, k, r.id) // the key's own reading comes to it, and passes over it as well
			continue
		}
		p.passed = append(p.passed, r.id)
	}
	for key, id := range f.skipped {
		if k := p.l.held[key]; k != nil {
			p.passOver(f, k, id)
		}
	}
	for _, k := range f.burst {
		p.key(k.key)
	}
	p.journal.AddFresh(s, f.page.From, f.page.To)
}

// passOver notes that the lease leaves a row of a held key behind, unless it lies
// in the stretch that the key is reading anyway, for whoever has the lease next, too.
func (p *plan) passOver(f *fresh, k *heldKey, id int64) {
	if !k.noted || k.target == nil || k.target.text != f.page.Snap {
		p.lows[k.key] = lowest(p.lows[k.key], id)
	}
}

// hold takes a key out of its lease's way, from a record on.
func (p *plan) hold(f *fresh, rec *outrider.Record, id int64, o *store.Outcome) {
	k := p.key(rec.Key)
	if k == nil || k.born > f.no {
		// Not held, or held for a burst from a later page on only.
		base, err := parseSnapshot(f.page.Base)
		snap, err2 := parseSnapshot(f.page.Snap)
		if err != nil || err2 != nil {
			panic("pgstore: cannot parse the previously valid snapshots of a page: " + f.page.Base + ", " + f.page.Snap)
		}
		k = &heldKey{key: rec.Key, lane: rec.Lane, base: base, target: &snap, noted: true, born: f.no}
		p.keys[rec.Key] = k
	}
	p.stopped[rec.Key] = true
	k.at, k.near = id-1, false
	if o.State != store.Pending {
		k.head = id
		p.except(rec, id, o)
	}
}

// except writes an exception for a record.
func (p *plan) except(rec *outrider.Record, id int64, o *store.Outcome) {
	p.put[id] = storekit.StateAfter(rec, o)
}

// later ends slow records of a claim that was settled before.
func (p *plan) later(s *store.Settlement, ids []int64) {
	var ended []int64
	for i := range s.Outcomes {
		o := &s.Outcomes[i]
		if o.State == store.Unchanged || o.State == store.InHand {
			continue
		}
		ended = append(ended, ids[i])
		p.end(&s.Claim.Records[i], ids[i], o)
	}
	p.journal.AddLater(s, ended)
}

// end gives an exception in hand its outcome, and its key its way.
func (p *plan) end(rec *outrider.Record, id int64, o *store.Outcome) {
	if o.State == store.Published {
		delete(p.put, id)
		p.drop = append(p.drop, id)
	} else {
		p.except(rec, id, o)
	}
	if rec.Unordered || !storekit.UnblocksKey(o) {
		return
	}
	// A key that it does not hold is not written: that may have a burst in hand, or
	// rejoin its lease meanwhile.
	if k := p.peek(rec.Key); k != nil && k.head == id {
		k = p.key(rec.Key)
		k.head, k.at = 0, id
	}
}

// settleDue ends a claim of exceptions and of held keys' successors.
func (p *plan) settleDue(d *due, s *store.Settlement) {
	p.dues = append(p.dues, d)
	for i := range d.singles {
		o := &s.Outcomes[i]
		if o.State != store.InHand {
			p.end(&d.claim.Records[i], d.singles[i], o)
		}
	}
	for _, dr := range d.drains {
		p.settleDrain(d, dr, s)
	}
	p.journal.AddDue(s, d.ids())
}

// settleDrain moves a held key on by the successors that are done.
func (p *plan) settleDrain(d *due, dr *drain, s *store.Settlement) {
	k := p.key(dr.key)
	if k == nil {
		return
	}
	k.inHand = 0
	if k.head != 0 {
		return // its head is still to come, and nothing behind it was sent
	}
	k.starts = 0
	if k.suspects -= len(dr.ids); k.suspects <= 0 {
		k.suspects, k.together = 0, 0
	}
	stopped := false
	for j, id := range dr.ids {
		o := &s.Outcomes[dr.first+j]
		rec := &d.claim.Records[dr.first+j]
		if o.State == store.Published {
			k.at = id
			continue
		}
		if storekit.UnblocksKey(o) {
			p.except(rec, id, o)
			k.at = id
			continue
		}
		k.at, stopped = id-1, true
		if o.State != store.Pending {
			k.head = id
			p.except(rec, id, o)
		}
		break
	}
	for _, id := range dr.passed {
		if !stopped || id <= k.at {
			p.passed = append(p.passed, id)
		}
	}
	for i := range dr.scheduled {
		if r := &dr.scheduled[i]; !stopped || r.id <= k.at {
			p.put[r.id] = storekit.Delayed(r.rec)
		}
	}
	switch {
	case stopped:
	case dr.all:
		k.base, k.target, k.at, k.near = *k.target, nil, 0, true
	default:
		k.at = dr.to
	}
}

// apply makes the changes in memory.
func (p *plan) apply() {
	l := p.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(p.settled) > 0 {
		l.done = p.done // else an idle look beside the commit may have moved it on
	}
	l.saved = p.done.base.xmax
	l.open = l.open[len(p.settled):]
	for _, f := range p.settled {
		f.settled = true
		l.note(f)
	}
	for _, f := range p.started {
		f.started = true
	}
	for _, d := range p.dues {
		d.settled = true
	}
	for id, e := range p.put {
		delete(l.waiting, id)
		delete(l.inHand, id)
		switch e.State {
		case storekit.StatePublishing:
			l.waiting[id], l.inHand[id] = e.Record.Lane, e.Record.Lane
		case storekit.StateWaiting:
			l.waiting[id] = e.Record.Lane
		}
	}
	for _, id := range p.drop {
		delete(l.waiting, id)
		delete(l.inHand, id)
	}
	for _, id := range p.passed {
		delete(l.pass, id)
	}
	for key, k := range p.keys {
		if low := p.lows[key]; low != 0 {
			k.skip(low)
		}
		l.held[key] = k
		if p.stopped[key] {
			// Claims that were handed out by now may have records of it: they
			// are given back, and passed over when those are settled.
			k.wait = l.claims
		}
	}
	for key, low := range p.lows {
		if _, ok := p.keys[key]; !ok && l.held[key] != nil {
			l.held[key].skip(low)
		}
	}
	l.rejoined = slices.Delete(l.rejoined, 0, p.rejoined)
}
