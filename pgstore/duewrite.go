package pgstore

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// markDueSQL claims delivery state rows. coalesce keeps the planner from using an index on the state.
const markDueSQL = `
	update outbox_exceptions x set state = 'PUBLISHING', alone = false
	from ` + named + ` and coalesce(x.state in ('WAITING', 'SCHEDULED', 'PUBLISHING'), false)
	returning x.id`

// write marks the events as claimed, in the database and then in memory.
func (b *dueBuilder) write(ctx context.Context) error {
	l := b.l
	var marked []int64
	l.mu.Lock()
	statements := b.statements(b.assignSequences(), &marked)
	l.mu.Unlock()
	w := &storekit.Write{}
	w.Apply = l.locked(func() {
		b.applyWaiting()
		if !w.Recovered() { // otherwise the relay got an error, and the next claim finds the events again
			b.applyClaimed()
			b.removeSkippedHeads(marked)
		}
	})
	if err := l.write(ctx, w, statements); err != nil || len(b.claim.Records) > 0 {
		return err
	}
	// The relay never settles an empty claim.
	err := l.commit(ctx, store.CommitParams{Lease: l.Lease, Settle: []store.Settlement{{Claim: b.claim}}}, store.CommitParams{})
	if err != nil {
		b.forget()
	}
	return err
}

// assignSequences gives the records a new page number, and returns it.
func (b *dueBuilder) assignSequences() int64 {
	page := b.l.pos.nextPage()
	for i := range b.claim.Records {
		r := &b.claim.Records[i]
		r.Sequence.Page = page
		if k := b.l.keys.get(r.Key); i < len(b.heads) && (k == nil || k.head != b.heads[i]) {
			r.Sequence = outrider.Sequence{} // it is outside the order of its key
		}
	}
	return page
}

// statements returns the batch for fence.write, which sets marked to the heads that were still due.
func (b *dueBuilder) statements(page int64, marked *[]int64) *pgx.Batch {
	l, q := b.l, &pgx.Batch{}
	q.Queue(`update outbox_leases set writes = writes + 1, page = greatest(page, $4) where lease = $1 and epoch = $2 and writes = $3 and gen = $3::bigint >> 5 and `+sameRun("$5"),
		l.ID, l.Epoch, l.writes.Count(), page, l.run)
	l.queue(q, markDueSQL, b.heads).Query(func(r pgx.Rows) (err error) {
		*marked, err = pgx.CollectRows(r, pgx.RowTo[int64])
		return err
	})
	failures := map[string][]int64{}
	for _, x := range b.rows {
		if x.failure != "" {
			failures[x.failure] = append(failures[x.failure], x.id)
		}
	}
	for message, ids := range failures {
		l.queue(q, `
			update outbox_exceptions x set state = 'FAILED', class = 'other', last_failed = clock_timestamp(), message = $6
			from `+named, ids, message)
	}
	for _, dr := range b.drains {
		k := l.keys.blocked[dr.key]
		l.putKey(q, k, k.lowestSkipped(), max(1, len(dr.ids)))
	}
	return q
}

func (b *dueBuilder) applyWaiting() {
	for _, x := range b.rows {
		if x.failure == "" {
			b.l.rows.waiting[x.id] = x.rec.Lane
		} else {
			delete(b.l.rows.waiting, x.id)
		}
	}
}

func (d *dueClaim) applyClaimed() {
	for i, id := range d.heads {
		d.l.rows.claimed[id] = d.claim.Records[i].Lane
	}
	for _, dr := range d.drains {
		k := d.l.keys.blocked[dr.key]
		k.claimed, k.targetSaved = max(1, len(dr.ids)), true
	}
}

// removeSkippedHeads removes the events that an operator has discarded since they were read.
func (d *dueClaim) removeSkippedHeads(marked []int64) {
	if len(marked) == len(d.heads) {
		return
	}
	var records []outrider.Record
	var heads []int64
	for i, id := range d.heads {
		if slices.Contains(marked, id) {
			records, heads = append(records, d.claim.Records[i]), append(heads, id)
			continue
		}
		d.l.rows.drop(id)
		if k := d.l.keys.get(d.claim.Records[i].Key); k != nil && k.head == id {
			k.dropHead()
		}
	}
	for _, dr := range d.drains {
		dr.first -= len(d.heads) - len(heads)
	}
	d.claim.Records, d.heads = append(records, d.claim.Records[len(d.heads):]...), heads
}
