package pgstore

import (
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// plan is the effect of one commit. build computes it without changing the lease, commit.go writes
// it, and apply updates the lease once the write is known to have committed. Claims can run in between.
type plan struct {
	state  *leaseState
	done   position
	claims openClaims // without the settled ones

	started  []*freshClaim
	settled  []*freshClaim
	dues     []*dueClaim // settled for the first time
	isolated *dueClaim   // started in isolation
	journal  storekit.Journal

	put     map[int64]storekit.DeliveryState
	drop    []int64 // delivery state rows of delivered events
	rebased []int64 // rows of stateRows.rebased that the position passes

	keys     map[string]*blockedKey // changed copies
	skipped  map[string]int64       // the lowest ID of each blocked key that the position passes
	blocked  map[string]bool        // keys that a record of a settled page blocks
	rejoined []string
}

func newPlan(s *leaseState) *plan {
	return &plan{
		state: s, done: s.pos.done, claims: s.claims, rejoined: slices.Clone(s.keys.rejoined), journal: storekit.Journal{},
		put: map[int64]storekit.DeliveryState{}, keys: map[string]*blockedKey{}, skipped: map[string]int64{}, blocked: map[string]bool{},
	}
}

func (p *plan) build(c store.CommitParams) error {
	if err := storekit.ValidateCommit(c); err != nil {
		return err
	}
	for i := range c.Settle {
		s := &c.Settle[i]
		switch d := s.Claim.Driver.(type) {
		case *freshClaim:
			if d.settled {
				p.settleDetached(s, d.ids)
				continue
			}
			p.settleEmpty()
			if len(p.claims.open) == 0 || p.claims.open[0] != d || !d.started {
				return storekit.ErrSettleOrder
			}
			p.settleFresh(d, s)
		case *dueClaim:
			if d.settled {
				p.settleDetached(s, d.ids())
				continue
			}
			p.settleDue(d, s)
		default:
			return storekit.ErrForeignClaim
		}
	}
	p.settleEmpty()
	for _, c := range c.Start {
		if f, ok := c.Driver.(*freshClaim); ok {
			if !slices.Contains(p.claims.open, f) {
				return storekit.ErrNotOutstanding
			}
			p.started = append(p.started, f)
		}
		if d, ok := c.Driver.(*dueClaim); ok && c.Alone {
			p.isolated = d
		}
	}
	return nil
}

// settleEmpty settles the leading claims that have no records.
func (p *plan) settleEmpty() {
	for p.claims.firstIsEmpty() {
		p.settleFresh(p.claims.open[0], &store.Settlement{})
	}
}

// key returns a blocked key with the changes so far, or nil. The result must not be changed.
func (p *plan) key(name string) *blockedKey {
	if k, ok := p.keys[name]; ok {
		return k
	}
	return p.state.keys.get(name)
}

// changeKey returns the copy of a blocked key that the commit writes, or nil.
func (p *plan) changeKey(name string) *blockedKey {
	if k := p.state.keys.get(name); k != nil && p.keys[name] == nil {
		p.keys[name] = new(*k)
		p.keys[name].targetSaved = true
	}
	return p.keys[name]
}

// settleFresh advances the position past a page. An undelivered event gets a delivery state row, and blocks its key.
func (p *plan) settleFresh(f *freshClaim, s *store.Settlement) {
	p.claims.open, p.done = p.claims.open[1:], f.after
	p.settled = append(p.settled, f)
	for i := range s.Outcomes {
		switch rec, id, o := &f.claim.Records[i], f.ids[i], &s.Outcomes[i]; {
		case o.State == store.Published:
		case !rec.Unordered && p.leaveToKey(f, rec.Key, id):
		case rec.Unordered || storekit.UnblocksKey(o):
			p.putStateRow(rec, id, o)
		default:
			p.block(f, rec, id, o)
		}
	}
	for _, r := range f.delayed {
		if !p.leaveToKey(f, r.rec.Key, r.id) {
			p.put[r.id] = storekit.Delayed(r.rec)
		}
	}
	for _, r := range f.rebased {
		if !p.leaveToKey(f, r.key, r.id) {
			p.rebased = append(p.rebased, r.id)
		}
	}
	for key, id := range f.skipped {
		if k := p.state.keys.get(key); k != nil {
			p.skip(f, k, id)
		}
	}
	for _, k := range f.overShare {
		p.changeKey(k.key)
	}
	p.journal.AddFresh(s, f.page.From, f.page.To)
}

// leaveToKey skips an event if it is a successor of a blocked key, and reports whether it is.
func (p *plan) leaveToKey(f *freshClaim, key string, id int64) bool {
	k := p.key(key)
	if k == nil || !k.follows(f, id) {
		return false
	}
	p.skip(f, k, id)
	return true
}

// skip records that the position passes a successor, unless the key's stored window includes it.
func (p *plan) skip(f *freshClaim, k *blockedKey, id int64) {
	if !k.targetSaved || k.target == nil || k.target.text != f.page.Snap {
		p.skipped[k.key] = lowest(p.skipped[k.key], id)
	}
}

// block gives a key its own position, just before an undelivered event.
func (p *plan) block(f *freshClaim, rec *outrider.Record, id int64, o *store.Outcome) {
	k := p.changeKey(rec.Key)
	if k == nil || k.blockedIn > f.number {
		// The key can have exceeded its share of a later page.
		base, err := parseSnapshot(f.page.Base)
		snap, err2 := parseSnapshot(f.page.Snap)
		if err != nil || err2 != nil {
			panic("pgstore: cannot parse the previously valid snapshots of a page: " + f.page.Base + ", " + f.page.Snap)
		}
		k = &blockedKey{key: rec.Key, lane: rec.Lane, base: base, target: &snap, targetSaved: true, blockedIn: f.number}
		p.keys[rec.Key] = k
	}
	p.blocked[rec.Key] = true
	k.at, k.caughtUp = id-1, false
	if o.State != store.Pending {
		k.head = id
		p.putStateRow(rec, id, o)
	}
}

func (p *plan) putStateRow(rec *outrider.Record, id int64, o *store.Outcome) {
	p.put[id] = storekit.StateAfter(rec, o)
}

// settleDetached records the outcomes of slow records, whose claim was settled before.
func (p *plan) settleDetached(s *store.Settlement, ids []int64) {
	var ended []int64
	for i := range s.Outcomes {
		o := &s.Outcomes[i]
		if o.State == store.Unchanged || o.State == store.InHand {
			continue
		}
		ended = append(ended, ids[i])
		p.settleStateRow(&s.Claim.Records[i], ids[i], o)
	}
	p.journal.AddLater(s, ended)
}

// settleStateRow records the outcome of a claimed delivery state row, which can be the head of its key.
func (p *plan) settleStateRow(rec *outrider.Record, id int64, o *store.Outcome) {
	if o.State == store.Published {
		delete(p.put, id)
		p.drop = append(p.drop, id)
	} else {
		p.putStateRow(rec, id, o)
	}
	if rec.Unordered || !storekit.UnblocksKey(o) {
		return
	}
	// Any other key is not copied, because a concurrent claim can change it or let it rejoin.
	if k := p.key(rec.Key); k != nil && k.head == id {
		p.changeKey(rec.Key).dropHead()
	}
}

func (p *plan) settleDue(d *dueClaim, s *store.Settlement) {
	p.dues = append(p.dues, d)
	for i := range d.heads {
		o := &s.Outcomes[i]
		if o.State != store.InHand {
			p.settleStateRow(&d.claim.Records[i], d.heads[i], o)
		}
	}
	for _, dr := range d.drains {
		p.settleDrain(d, dr, s)
	}
	p.journal.AddDue(s, d.ids())
}

// settleDrain advances a blocked key past its delivered successors.
func (p *plan) settleDrain(d *dueClaim, dr *drain, s *store.Settlement) {
	k := p.changeKey(dr.key)
	if k == nil {
		return
	}
	k.claimed = 0
	if k.hasHead() {
		return // the head was not delivered, so no successor was sent
	}
	k.starts = 0
	if k.suspects -= len(dr.ids); k.suspects <= 0 {
		k.suspects, k.batchSize = 0, 0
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
			p.putStateRow(rec, id, o)
			k.at = id
			continue
		}
		k.at, stopped = id-1, true
		if o.State != store.Pending {
			k.head = id
			p.putStateRow(rec, id, o)
		}
		break
	}
	for _, id := range dr.rebased {
		if !stopped || id <= k.at {
			p.rebased = append(p.rebased, id)
		}
	}
	for i := range dr.delayed {
		if r := &dr.delayed[i]; !stopped || r.id <= k.at {
			p.put[r.id] = storekit.Delayed(r.rec)
		}
	}
	switch {
	case stopped:
	case dr.all:
		k.closeWindow()
	default:
		k.at = dr.to
	}
}

// apply makes the changes in memory.
func (p *plan) apply() {
	s := p.state
	if len(p.settled) > 0 { // otherwise a concurrent skipEmpty can have advanced it
		s.pos.done = p.done
	}
	s.pos.saved = p.done.base.xmax
	s.claims.open = s.claims.open[len(p.settled):]
	for _, f := range p.settled {
		f.settled = true
		s.sampler.add(f)
	}
	for _, f := range p.started {
		f.started = true
	}
	for _, d := range p.dues {
		d.settled = true
	}
	for id, state := range p.put {
		s.rows.put(id, state)
	}
	for _, id := range p.drop {
		s.rows.drop(id)
	}
	for _, id := range p.rebased {
		delete(s.rows.rebased, id)
	}
	p.applyKeys()
}

func (p *plan) applyKeys() {
	keys := &p.state.keys
	maps.Copy(keys.blocked, p.keys)
	for key := range p.blocked {
		keys.blocked[key].waitsFor = p.state.claims.last // the relay returns its records in those claims as Pending
	}
	for key, id := range p.skipped {
		if k := keys.blocked[key]; k != nil {
			k.skip(id)
		}
	}
	keys.rejoined = slices.Delete(keys.rejoined, 0, len(p.rejoined))
}
