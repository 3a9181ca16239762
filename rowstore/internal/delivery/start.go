package delivery

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// mayBeTentative reports whether the commit that starts a Fresh claim can also mark its rows, which
// saves a transaction. During a backlog, marking in advance overlaps with the previous commit.
func (b *freshBuilder) mayBeTentative() bool {
	l, c := b.l, b.c
	return b.p.Tentative && l.o.MarksClaims() && l.o.DB.Pipelined() && !l.backoff.active() &&
		!c.More && len(c.rows) <= mapping.MaxBatch && len(b.postponed) == 0 &&
		!slices.ContainsFunc(c.rows, func(r state.Row) bool { return r.State != nil || r.Unreadable != nil })
}

// startClaims records that claims are about to be sent.
func (m *commit) startClaims(t *state.Tx) (err error) {
	o, lease := m.l.o, m.l.ID
	m.marked = map[*claim][]*state.Row{}
	for _, c := range m.started {
		if c.tentative {
			if m.marked[c], err = m.markTentative(t, c); err != nil {
				return err
			}
		}
		if o.MarksClaims() && !c.tentative { // marking has stored the claim
			err = o.Claims.Start(t, lease, c.number, c.Alone)
		} else {
			keys := make([]mapping.SortKey, len(c.rows))
			for i := range c.rows {
				keys[i] = c.rows[i].Key
			}
			err = o.Claims.Insert(t, lease, c.number, true, c.Alone, keys)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markTentative marks all rows of a claim, or returns store.ErrStaleClaim. It returns copies of the
// rows, because marking can change their fingerprints and the transaction can still roll back.
func (m *commit) markTentative(t *state.Tx, c *claim) ([]*state.Row, error) {
	copies, rows := slices.Clone(c.rows), make([]*state.Row, len(c.rows))
	for i := range copies {
		rows[i] = &copies[i]
	}
	some, err := m.l.table.claim(t, m.l.ID, rows)
	if err == nil && (some != nil || slices.ContainsFunc(rows, func(r *state.Row) bool { return t.Rejected.Has(r.Key) })) {
		m.l.backoff.failed() // the next claim is marked in advance, and drops such rows
		err = store.ErrStaleClaim
	}
	return rows, err
}

// applyStarts updates the started claims after the transaction has committed. The caller holds mu.
func (m *commit) applyStarts() {
	for _, c := range m.started {
		c.started, c.tentative = true, false
		for i, marked := range m.marked[c] {
			c.rows[i].Fingerprint = marked.Fingerprint
			c.rows[i].Version++
		}
	}
}
