package pgstore

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// dueBuilder reads the events of a Due claim. Its caller holds the lease's writing.
type dueBuilder struct {
	*dueClaim
	params store.ClaimParams
	rows   []dueRow
}

// dueRow is a due delivery state row with its event.
type dueRow struct {
	row
	batchSize  int    // of its crash-recovery batch, or 0
	redelivery bool   // it may have been sent before
	failure    string // why it becomes FAILED instead of being sent
}

func (b *dueBuilder) fill(ctx context.Context) (err error) {
	if b.claim.NextDue, err = b.l.pollDue(ctx); err != nil {
		return err
	}
	if b.claim.NextDue == dueNow {
		if err := b.readHeads(ctx); err != nil {
			return err
		}
	}
	if len(b.rows) == b.params.MaxRecords || len(b.rows) > 0 && b.rows[0].batchSize > 0 {
		return nil
	}
	return b.readSuccessors(ctx)
}

// readHeads adds the due delivery state rows, except those of keys that can have records in a Fresh claim.
func (b *dueBuilder) readHeads(ctx context.Context) error {
	l, p, c := b.l, b.params, b.claim
	l.mu.Lock()
	claimed, busyKeys := l.rows.claimedIDs(), l.keys.inClaims(&l.claims)
	l.mu.Unlock()
	var q pgx.Batch
	q.Queue(l.db.sql.due, mask(l.Lanes), inlineLimit(p), l.Destination, claimed, p.MaxRecords+1, busyKeys).Query(b.scanHeads)
	if err := l.log.read(ctx, &q); err != nil {
		return fmt.Errorf("pgstore: read due events of lease %d: %w", l.ID, err)
	}
	if err := b.applyOverrides(ctx); err != nil {
		return err
	}
	events := make([]row, len(b.rows))
	for i := range b.rows {
		events[i] = b.rows[i].row
	}
	if n := countFitting(events, p.MaxBytes); n < len(events) {
		b.rows, c.More = b.rows[:n], true
	}
	if err := l.log.fetchLarge(ctx, events[:len(b.rows)]); err != nil {
		return err
	}
	for _, x := range b.rows {
		if x.failure != "" {
			continue
		}
		c.Records, b.heads = append(c.Records, *x.rec), append(b.heads, x.id)
		if c.Redelivery = c.Redelivery || x.redelivery; !x.redelivery {
			c.MarkUntried(x.rec.Row)
		}
		if x.batchSize > 0 {
			c.Exclusive, c.Alone = true, x.batchSize == 1
		}
	}
	return nil
}

// scanHeads reads rows up to the limit of the claim, or of a crash-recovery batch.
func (b *dueBuilder) scanHeads(result pgx.Rows) error {
	defer result.Close()
	for limit := b.params.MaxRecords; result.Next(); {
		x := dueRow{row: row{rec: &outrider.Record{}}}
		v, err := b.l.scanner.reader.scan(result, &x.row)
		if err != nil {
			return err
		}
		if x.id == 0 {
			x.failure = "the event row was deleted, or its partition was dropped"
		}
		x.rec.Attempts, x.rec.Starts, x.batchSize = int(number(v[0])), int(number(v[1])), int(number(v[2]))
		x.rec.Waited, x.id, x.redelivery = time.Duration(number(v[3]))*time.Microsecond, number(v[4]), v[5][0] == 1
		x.rec.Sequence.Pos = x.id
		if at := number(v[6]); at != 0 {
			x.rec.ReplayedAt = time.UnixMicro(at).UTC()
		}
		if x.batchSize > 0 {
			limit = min(limit, x.batchSize)
		}
		if len(b.rows) >= limit {
			b.claim.More = true
			return nil
		}
		b.rows = append(b.rows, x)
	}
	return result.Err()
}

// readSuccessors adds the next events of keys that have no head, or whose head is in this claim.
func (b *dueBuilder) readSuccessors(ctx context.Context) error {
	l, p := b.l, b.params
	bytes, heads := p.MaxBytes, map[int64]bool{}
	for _, x := range b.rows {
		bytes -= x.size
		heads[x.id] = x.failure == "" // a FAILED head continues to block its key
	}
	if bytes <= 0 {
		return nil
	}
	keys, share := b.selectKeys(heads)
	if len(keys) == 0 {
		return nil
	}
	var q pgx.Batch
	found := make([]batch, len(keys))
	for i, k := range keys {
		q.Queue(l.db.sql.key, mask(l.Lanes), inlineLimit(p), k.key, max(k.at, k.head), k.target.text, k.base.text, share+1).
			Query(func(r pgx.Rows) error { return l.scanner.reader.rows(r, &found[i], p.MaxBytes, 0) })
	}
	if err := l.log.read(ctx, &q); err != nil {
		return fmt.Errorf("pgstore: read blocked keys of lease %d: %w", l.ID, err)
	}
	for i, k := range keys {
		rows := b.fitting(k, found[i].rows, share, bytes)
		if err := l.log.fetchLarge(ctx, rows); err != nil {
			return err
		}
		bytes -= bytesOf(rows)
		l.mu.Lock()
		if all := len(rows) == len(found[i].rows) && !found[i].more; len(rows) > 0 {
			b.takeSuccessors(k, rows, all)
		} else if all && !k.hasHead() {
			k.closeWindow()
		}
		l.mu.Unlock()
	}
	return nil
}

// selectKeys returns the keys to drain, and the number of records for each.
func (b *dueBuilder) selectKeys(heads map[int64]bool) (keys []*blockedKey, share int) {
	l, room := b.l, b.params.MaxRecords-len(b.rows)
	l.mu.Lock()
	defer l.mu.Unlock()
	if keys, b.claim.Waits = l.keys.toDrain(heads, l.pos.done, &l.claims); len(keys) == 0 {
		return nil, 0
	}
	available := len(keys)
	keys = keys[:min(available, room, maxDrains)]
	if share = room / len(keys); b.params.KeyShare > 0 {
		share = min(share, b.params.KeyShare)
	}
	if suspects, limit := inRecovery(keys); limit > 0 {
		if len(b.rows) > 0 {
			b.claim.More = true
			return nil, 0
		}
		keys = suspects[:min(len(suspects), limit)]
		share = min(share, max(1, limit/len(keys)))
	}
	l.duePoll.backlog = len(keys) < available
	b.claim.More = b.claim.More || l.duePoll.backlog // also if the selected keys turn out to have no successors
	return keys, share
}

// inRecovery returns the keys that had successors in flight at a crash, and their smallest batch size.
func inRecovery(keys []*blockedKey) (suspects []*blockedKey, limit int) {
	for _, k := range keys {
		if k.batchSize > 0 {
			suspects = append(suspects, k)
			if limit == 0 || k.batchSize < limit {
				limit = k.batchSize
			}
		}
	}
	return suspects, limit
}

// fitting returns the successors for which the claim has room.
func (b *dueBuilder) fitting(k *blockedKey, rows []row, share, bytes int) []row {
	if k.hasHead() && b.params.KeyShare > 0 {
		share = min(share, b.params.KeyShare-1)
	}
	rows = rows[:min(len(rows), share)]
	if len(rows) > 0 && rows[0].size > bytes && len(b.rows)+len(b.drains) > 0 {
		return nil
	}
	return rows[:countFitting(rows, bytes)]
}

// takeSuccessors adds the drain of a key. The caller holds mu.
func (b *dueBuilder) takeSuccessors(k *blockedKey, rows []row, all bool) {
	c := b.claim
	dr := &drain{key: k.key, first: len(c.Records), to: rows[len(rows)-1].id, all: all}
	for _, r := range rows {
		switch {
		case b.l.rows.rebased.has(r.id):
			dr.rebased = append(dr.rebased, r.id)
		case r.omitted():
		case r.later:
			dr.delayed = append(dr.delayed, r)
		default:
			r.rec.Sequence = outrider.Sequence{Pos: r.id}
			if len(dr.ids) == 0 && !k.hasHead() {
				r.rec.Starts = k.starts
			}
			c.Records, dr.ids = append(c.Records, *r.rec), append(dr.ids, r.id)
			if k.batchSize == 0 {
				c.MarkUntried(r.rec.Row)
			}
		}
	}
	if k.batchSize > 0 {
		c.Exclusive, c.Redelivery, c.Alone = true, true, k.batchSize == 1
	}
	b.drains, c.NextDue = append(b.drains, dr), dueNow
}
