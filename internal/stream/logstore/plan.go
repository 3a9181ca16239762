package logstore

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// stateRow is a delivery state row that is to be written.
type stateRow struct {
	storekit.DeliveryState
	pos       int64
	page      int64 // of the record's sequence; 0 if it gets a new one
	batchSize int   // of its crash-recovery batch
}

// plan is the effect of one commit. write changes the database, and apply changes the lease in
// memory once the transaction is known to have committed.
type plan struct {
	l        *lease
	done     int64
	open     []*freshClaim // those that remain unsettled
	started  []*freshClaim
	settled  []*freshClaim
	isolated *dueClaim   // started as the only claim of the process
	dues     []*dueClaim // settled for the first time

	put     map[int64]stateRow // by row ID
	deleted []int64            // row IDs
	journal storekit.Journal

	keys         map[string]*blockedKey // changed copies
	newlyBlocked map[string]bool        // by a record of a Fresh claim
	resumed      []string               // their suspended delivery state rows become due
	caughtUp     map[string]bool        // they may be able to rejoin the lease
	rejoined     map[string]int64       // entries of lease.rejoined to be stored
	passed       []string               // entries of lease.rejoined that the lease has passed
	deletedKeys  []string
}

func newPlan(l *lease) *plan {
	return &plan{l: l, done: l.done, open: l.open, put: map[int64]stateRow{}, keys: map[string]*blockedKey{},
		newlyBlocked: map[string]bool{}, caughtUp: map[string]bool{}, rejoined: map[string]int64{}}
}

// build computes the changes. The caller holds mu.
func (p *plan) build(c store.CommitParams) error {
	if err := storekit.ValidateCommit(c); err != nil {
		return err
	}
	for i := range c.Settle {
		if err := p.settle(&c.Settle[i]); err != nil {
			return err
		}
	}
	p.settleEmpty()
	for _, c := range c.Start {
		if f, ok := c.Driver.(*freshClaim); ok {
			if !slices.Contains(p.open, f) {
				return storekit.ErrNotOutstanding
			}
			p.started = append(p.started, f)
		}
		if d, ok := c.Driver.(*dueClaim); ok && c.Alone {
			p.isolated = d
		}
	}
	for _, k := range p.l.unsavedKeys(p.done) {
		p.changeKey(k.key)
	}
	p.settleRejoined()
	return nil
}

func (p *plan) settle(s *store.Settlement) error {
	switch c := s.Claim.Driver.(type) {
	case *freshClaim:
		if c.settled {
			p.settleDetached(s, c.events)
			return nil
		}
		p.settleEmpty()
		if len(p.open) == 0 || p.open[0] != c || !c.started {
			return storekit.ErrSettleOrder
		}
		p.settleFresh(c, s)
	case *dueClaim:
		if c.settled {
			p.settleDetached(s, c.events())
			return nil
		}
		p.dues = append(p.dues, c)
		for _, dr := range c.drains {
			p.settleDrain(dr, s)
		}
		p.journal.AddDue(s, positionsOf(c.events()))
	default:
		return storekit.ErrForeignClaim
	}
	return nil
}

// settleEmpty settles the leading pages that have no records.
func (p *plan) settleEmpty() {
	for len(p.open) > 0 && p.open[0].empty() {
		p.settleFresh(p.open[0], &store.Settlement{})
	}
}

// settleRejoined deletes each rejoined key whose position the lease has passed. Until then, the
// database must have that position.
func (p *plan) settleRejoined() {
	for key, at := range p.l.rejoined {
		blockedAgain := p.key(key) != nil
		switch {
		case p.done >= at:
			p.passed = append(p.passed, key)
			if !blockedAgain {
				p.deletedKeys = append(p.deletedKeys, key)
			}
		case !p.l.rejoinSaved[key] && !blockedAgain:
			p.rejoined[key] = at
		}
	}
}

// key returns the planned state of a key for reading, or nil if the key is not blocked.
func (p *plan) key(name string) *blockedKey {
	if k, ok := p.keys[name]; ok {
		return k
	}
	return p.l.blocked[name]
}

// changeKey is key for a caller that modifies the result. The key will be written.
func (p *plan) changeKey(name string) *blockedKey {
	if k, ok := p.keys[name]; ok || p.l.blocked[name] == nil {
		return k
	}
	k := *p.l.blocked[name]
	k.unsaved = false
	p.keys[name] = &k
	return &k
}

// settleFresh settles a page. An undelivered record gets a delivery state row and blocks its key.
func (p *plan) settleFresh(f *freshClaim, s *store.Settlement) {
	p.open = p.open[1:]
	p.done = max(p.done, f.page.To)
	p.settled = append(p.settled, f)
	for i := range s.Outcomes {
		o := &s.Outcomes[i]
		if o.State == store.Published {
			continue
		}
		rec, e := &f.claim.Records[i], f.events[i]
		switch {
		case rec.Unordered:
			state := stateAfter(rec, e, o)
			if f.redo && o.State == store.Pending { // it stays in its crash-recovery batch
				state.batchSize = f.page.Limit
			}
			p.put[e.id] = state
		case p.blockedBefore(f, rec.Key, e.pos):
			p.addSuccessor(f, rec.Key, e.pos, o.State)
		case storekit.UnblocksKey(o):
			p.put[e.id] = stateAfter(rec, e, o)
		default:
			p.block(f, rec, e, o)
			p.addSuccessor(f, rec.Key, e.pos, o.State)
		}
	}
	for i := range f.delayed {
		if r := &f.delayed[i]; p.blockedBefore(f, r.rec.Key, r.pos) {
			p.addSuccessor(f, r.rec.Key, r.pos, store.Pending)
		} else {
			p.put[r.id] = delayedState(r)
		}
	}
	for _, k := range f.overShare {
		p.changeKey(k.key)
	}
	p.journal.AddFresh(s, f.page.From, f.page.To)
}

func stateAfter(rec *outrider.Record, e eventRef, o *store.Outcome) stateRow {
	state := stateRow{DeliveryState: storekit.StateAfter(rec, o), pos: e.pos}
	if o.State != store.Scheduled { // later events of its key overtake a scheduled event
		state.page = rec.Sequence.Page
	}
	return state
}

func delayedState(r *row) stateRow {
	return stateRow{DeliveryState: storekit.Delayed(&r.rec), pos: r.pos}
}

// blockedBefore reports whether a key became blocked in an earlier page, or before pos in this one.
func (p *plan) blockedBefore(f *freshClaim, key string, pos int64) bool {
	k := p.key(key)
	return k != nil && (k.blockedIn < f.number || k.blockedIn == f.number && k.at < pos)
}

// addSuccessor records that a Due claim must read an event of a blocked key. An event of a
// crash-recovery batch keeps its batch size and its sequence.
func (p *plan) addSuccessor(f *freshClaim, key string, pos int64, state store.State) {
	k := p.changeKey(key)
	k.last = max(k.last, pos)
	if f.redo && state == store.Pending && k.blockedIn == f.number {
		k.redeliverTo, k.batchSize, k.page = pos, f.page.Limit, f.page.Page
	}
}

// block blocks a key from a record on.
func (p *plan) block(f *freshClaim, rec *outrider.Record, e eventRef, o *store.Outcome) {
	k := p.changeKey(rec.Key)
	if k == nil {
		k = &blockedKey{key: rec.Key, lane: rec.Lane}
		p.keys[rec.Key] = k
	}
	k.blockedIn = f.number
	p.newlyBlocked[rec.Key] = true
	p.stopAt(k, rec, e, o)
}

// stopAt moves a key to just before an undelivered record. Unless the record is pending, it becomes
// the head.
func (p *plan) stopAt(k *blockedKey, rec *outrider.Record, e eventRef, o *store.Outcome) {
	k.at = e.pos - 1
	if o.State != store.Pending {
		k.head = e
		p.put[e.id] = stateAfter(rec, e, o)
	}
}

// settleDetached records the outcomes of slow records whose claim was settled before.
func (p *plan) settleDetached(s *store.Settlement, events []eventRef) {
	var ended []int64
	for i := range s.Outcomes {
		if o := &s.Outcomes[i]; o.State != store.Unchanged && o.State != store.InHand {
			ended = append(ended, events[i].pos)
			p.settleStateRow(&s.Claim.Records[i], events[i], o)
		}
	}
	p.journal.AddLater(s, ended)
}

// settleStateRow records the outcome of a claimed delivery state row. It reports whether the
// successors can follow.
func (p *plan) settleStateRow(rec *outrider.Record, e eventRef, o *store.Outcome) bool {
	switch o.State {
	case store.Published:
		delete(p.put, e.id)
		p.deleted = append(p.deleted, e.id)
	case store.InHand:
		return false
	default:
		p.put[e.id] = stateAfter(rec, e, o)
		if !storekit.UnblocksKey(o) {
			return false
		}
	}
	if k := p.key(rec.Key); k != nil && k.head.id == e.id {
		k = p.changeKey(rec.Key)
		k.dropHead()
		if k.suspended {
			k.suspended = false
			p.resumed = append(p.resumed, k.key)
		}
		p.caughtUp[k.key] = true
	}
	return true
}

// settleDrain settles a head, and advances its key past the delivered successors.
func (p *plan) settleDrain(dr *drain, s *store.Settlement) {
	i, events := dr.first, dr.events
	advancing := true
	if dr.hasHead {
		advancing = p.settleStateRow(&s.Claim.Records[i], events[0], &s.Outcomes[i])
		i, events = i+1, events[1:]
	}
	k := p.changeKey(dr.key)
	if k == nil {
		return
	}
	k.claimed, k.claimedTo, k.starts = 0, 0, 0
	for j := 0; advancing && j < len(events); j++ {
		o, rec, e := &s.Outcomes[i+j], &s.Claim.Records[i+j], events[j]
		switch {
		case o.State == store.Published:
			k.at = e.pos
		case storekit.UnblocksKey(o):
			k.at, p.put[e.id] = e.pos, stateAfter(rec, e, o)
		default:
			p.stopAt(k, rec, e, o)
			advancing = false
		}
	}
	if advancing {
		k.at = max(k.at, dr.to)
		p.caughtUp[k.key] = true
	}
	k.endRedelivery()
	for j := range dr.delayed {
		if r := &dr.delayed[j]; r.pos <= k.at {
			p.put[r.id] = delayedState(r)
		}
	}
}

// unsettled returns the pages that the next owner must read again: those that are started, and those
// before them, whose delayed events are not recorded yet.
func (p *plan) unsettled() unsettled {
	u := unsettled{Open: []page{}}
	last := -1
	for i, f := range p.open {
		if f.started || slices.Contains(p.started, f) {
			last = i
		}
	}
	for i, f := range p.open {
		switch {
		case i <= last:
			u.Open = append(u.Open, f.page)
		case f.redo:
			u.Redo = append(u.Redo, f.page)
		}
	}
	u.Redo = append(u.Redo, p.l.redo...)
	return u
}

// apply makes the changes in memory.
func (p *plan) apply() {
	l := p.l
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done, l.saved = max(l.done, p.done), p.done
	for _, f := range p.settled {
		f.settled = true
		l.sampler.offer(l.Lanes, f)
	}
	l.open = slices.Clone(l.open[len(p.settled):]) // a subslice would retain the settled records
	for _, f := range p.started {
		f.started = true
	}
	for _, d := range p.dues {
		d.settled = true
	}
	for id, row := range p.put {
		delete(l.claimed, id)
		delete(l.waiting, id)
		switch row.State {
		case storekit.StatePublishing:
			l.claimed[id], l.waiting[id] = true, struct{}{}
		case storekit.StateWaiting:
			l.waiting[id] = struct{}{}
		}
	}
	for _, id := range p.deleted {
		delete(l.claimed, id)
		delete(l.waiting, id)
	}
	for _, key := range p.passed {
		delete(l.rejoined, key)
		delete(l.rejoinSaved, key)
	}
	for key := range p.rejoined {
		l.rejoinSaved[key] = true
	}
	p.applyKeys()
}

// applyKeys merges the changed keys with what claims have done to them since build.
func (p *plan) applyKeys() {
	l := p.l
	for key, k := range p.keys {
		if old := l.blocked[key]; old != nil {
			k.last = max(k.last, old.last)
			k.claimed = min(k.claimed, old.claimed) // its claim may have been forgotten
		}
		l.blocked[key] = k
	}
	if len(p.newlyBlocked) > 0 {
		// The relay will release the records of these keys in later claims.
		for _, f := range l.open {
			for key, pos := range f.keys {
				if p.newlyBlocked[key] {
					k := p.keys[key]
					k.last, k.waitsFor = max(k.last, pos), f.number
				}
			}
		}
	}
	for key := range p.caughtUp {
		if k := l.blocked[key]; k != nil {
			l.rejoin(k)
		}
	}
}
