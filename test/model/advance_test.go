package model

import (
	"errors"
	"slices"

	"pgregory.net/rapid"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func (m *machine) advanceLease(t *rapid.T) { m.advanceOf(t, m.advancing(t)) }

// steadily alternates between new events, Advance and successful deliveries.
func (m *machine) steadily(t *rapid.T) {
	h := m.advancing(t)
	for i := 0; i < 3 && h.mayAdvance(); i++ {
		m.put(t)
		if w := m.advanceOf(t, h); w != nil {
			m.sendOf(w, 100, func(outrider.Record) sent { return draw(t, 0) })
		}
	}
}

func (m *machine) advancing(t *rapid.T) *holding {
	return pick(t, "lease", slices.DeleteFunc(m.held(), func(h *holding) bool { return !h.mayAdvance() }))
}

func (h *holding) mayAdvance() bool {
	_, ok := h.r.s.(store.StreamSession)
	next := &work{h: h, claim: &store.Claim{}}
	return ok && !h.over && h.lost == nil && h.moving == nil && len(h.fresh) < 3 && next.mayStart(&commit{}) &&
		!slices.ContainsFunc(h.inHand(), func(w *work) bool { return !w.started })
}

// advanceOf settles the claims that were delivered, and returns the one that it has started, if any.
func (m *machine) advanceOf(t *rapid.T, h *holding) *work {
	c := &commit{p: store.CommitParams{Lease: h.lease}, at: m.now}
	for _, w := range h.fresh {
		if slices.ContainsFunc(w.outcomes, func(o store.Outcome) bool { return o.State != store.Published }) || !w.settle(t, c) {
			break
		}
	}
	p := params(t, store.Fresh)
	if p.Lease = h.lease; chance(t, "a large claim", 2) {
		p.MaxRecords, p.MaxBytes = 100, 1<<20
	}
	m.maybeLose(t, h.r)
	claim, err := h.r.s.(store.StreamSession).Advance(m.ctx, p, c.p.Settle)
	m.logf("  %s lease %d advances with %v: %t, %v", h.r.name, h.lease.ID, c, claim != nil, err)
	if lost := m.calmed(); err != nil && (!lost || errors.Is(err, store.ErrFenced)) {
		m.refused(h, "advance", err)
		return nil
	}
	if claim == nil && err == nil {
		return nil
	}
	for _, s := range c.p.Settle {
		c.ledger = append(c.ledger, m.ledger.Settle(s.Claim, s.Outcomes))
	}
	if err != nil {
		if len(c.first) > 0 {
			h.lost = c
		}
		return nil
	}
	if h.taken && len(c.first)+len(claim.Records) > 0 {
		m.fatalf("%s: advanced lease %d, which has another owner", h.r.name, h.lease.ID)
	}
	m.committed(h, c)
	m.checkClaim(h, p, claim)
	w := m.keep(h, claim)
	if w != nil {
		m.committed(h, &commit{start: []*work{w}})
	}
	return w
}
