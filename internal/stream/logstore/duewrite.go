package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
)

// write records the claim in the database. The caller holds writing.
func (b *dueBuilder) write(ctx context.Context) error {
	l, c := b.l, b.d.claim
	c.Alone = c.Exclusive && len(c.Records) == 1
	l.mu.Lock()
	l.page++
	b.d.page = l.page
	keys := b.claimedKeys()
	l.mu.Unlock()
	for i := range c.Records {
		if s := &c.Records[i].Sequence; s.Page == 0 && s.Pos != 0 {
			s.Page = b.d.page
		}
	}
	var skipped map[int64]bool
	failed := false
	var written []blockedKey
	w := &storekit.Write{Apply: func() {
		if b.apply(written, skipped); failed {
			b.d.forget() // the caller did not get the claim
		}
	}}
	err := l.write(ctx, w, func(t *tx) (err error) {
		if err := l.update(t, `, page = {greatest}(page, ?)`, b.d.page); err != nil {
			return err
		}
		if skipped, err = b.markHeads(t); err != nil {
			return err
		}
		written = slices.Clone(keys) // the transaction can be repeated
		for i := range written {
			if k := &written[i]; skipped[k.head.id] {
				k.dropHead()
			}
		}
		if err := l.putKeys(t, written); err != nil {
			return err
		}
		return b.writeUnclaimed(t, skipped)
	})
	failed = err != nil
	return err
}

// claimedKeys returns the state that the claim's keys have while it is unsettled. The caller holds mu.
func (b *dueBuilder) claimedKeys() (keys []blockedKey) {
	for _, dr := range b.d.drains {
		if dr.key == "" {
			continue
		}
		k := *b.l.blocked[dr.key]
		k.unsaved, k.claimed, k.served = false, len(dr.events), b.now
		if dr.hasHead {
			k.head = dr.head()
			k.claimed--
		}
		if k.claimed == 0 && dr.to > 0 {
			k.claimed = 1 // the settlement must record the delayed events
		}
		if k.claimed > 0 {
			k.claimedTo = dr.to
			if k.redeliverTo <= max(k.at, dr.head().pos) {
				k.page = cmp.Or(dr.page, b.d.page)
			}
		}
		keys = append(keys, k)
	}
	return keys
}

// markHeads marks the claim's delivery state rows as claimed. It returns the row IDs of those that an
// operator has skipped since they were read.
func (b *dueBuilder) markHeads(t *tx) (skipped map[int64]bool, err error) {
	skipped = map[int64]bool{}
	byPage := map[int64][]int64{}
	for _, dr := range b.d.drains {
		if dr.hasHead {
			page := b.d.claim.Records[dr.first].Sequence.Page
			byPage[page], skipped[dr.head().id] = append(byPage[page], dr.head().id), true
		}
	}
	const active = ` where destination = ?1 and id in {list ?2} and state in ('WAITING', 'SCHEDULED', 'PUBLISHING')`
	var all []int64
	for page, ids := range byPage {
		all = append(all, ids...)
		for chunk := range slices.Chunk(ids, maxListSize) {
			err := t.queue(`update {exceptions} {index primary} set state = 'PUBLISHING', alone = 0, page = ?3`+active, b.l.Destination, idList(chunk), page)
			if err != nil {
				return nil, err
			}
		}
	}
	for chunk := range slices.Chunk(all, maxListSize) {
		err := t.rows(func(r *sql.Rows) error {
			var id int64
			err := r.Scan(&id)
			delete(skipped, id)
			return err
		}, `select id from {exceptions} {index primary}`+active, b.l.Destination, idList(chunk))
		if err != nil {
			return nil, err
		}
	}
	return skipped, nil
}

// writeUnclaimed suspends the rows that wait for another head, fails those that cannot be
// sent, and resumes the keys whose heads were skipped.
func (b *dueBuilder) writeUnclaimed(t *tx, skipped map[int64]bool) error {
	l := b.l
	for _, x := range b.suspended {
		err := t.queue(`update {exceptions} set due_at = null where destination = ? and id = ? and state in ('WAITING', 'SCHEDULED')`, l.Destination, x.id)
		if err != nil {
			return err
		}
	}
	for _, q := range b.failed {
		err := t.queue(`
			update {exceptions} set state = 'FAILED', class = 'other', last_failed = ?, message = ?
			where destination = ? and id = ? and state <> 'DISCARDED'`, t.after(0), q.failure, l.Destination, q.head.id)
		if err != nil {
			return err
		}
	}
	for _, dr := range b.d.drains {
		if dr.key != "" && skipped[dr.head().id] {
			if err := l.resumeKey(t, dr.key); err != nil {
				return err
			}
		}
	}
	return nil
}

// apply makes the changes of write in memory.
func (b *dueBuilder) apply(keys []blockedKey, skipped map[int64]bool) {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, dr := range b.d.drains {
		if id := dr.head().id; dr.hasHead && !skipped[id] {
			l.claimed[id], l.waiting[id] = true, struct{}{}
		}
	}
	for _, k := range keys {
		if old := l.blocked[k.key]; old != nil {
			k.last = max(k.last, old.last) // a Fresh claim may have skipped more since
		}
		l.blocked[k.key] = &k
	}
	for _, x := range b.suspended {
		if k := l.blocked[x.key]; k != nil {
			k.suspended = true
		}
	}
	for _, q := range b.failed {
		delete(l.waiting, q.head.id)
	}
	for id := range skipped {
		delete(l.waiting, id)
	}
	if len(skipped) > 0 {
		b.d.removeHeads(skipped)
	}
}

// removeHeads removes the records with the given row IDs from the claim.
func (d *dueClaim) removeHeads(ids map[int64]bool) {
	var records []outrider.Record
	for _, dr := range d.drains {
		own := d.claim.Records[dr.first : dr.first+len(dr.events)]
		if ids[dr.head().id] {
			own, dr.events, dr.hasHead = own[1:], dr.events[1:], false
		}
		dr.first = len(records)
		records = append(records, own...)
	}
	d.claim.Records = records
	d.drains = slices.DeleteFunc(d.drains, func(dr *drain) bool { return len(dr.events) == 0 && dr.key == "" })
}
