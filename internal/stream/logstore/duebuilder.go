package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// dueBuilder fills a Due claim.
type dueBuilder struct {
	l   *lease
	p   store.ClaimParams
	now int64
	d   *dueClaim

	queues    []*dueQueue
	suspended []*dueRow   // they must wait for another head of their key
	failed    []*dueQueue // their heads cannot be sent
	waits     bool        // a key waits for an unsettled Fresh claim
	bytes     int
}

// dueQueue is the work of one blocked key, or one unordered delivery state row.
type dueQueue struct {
	since   int64 // when it became due, or was last served
	head    *dueRow
	event   *row // of head; nil if it was deleted
	k       *blockedKey
	failure string // why head cannot be sent
}

func (q *dueQueue) key() string {
	if q.k == nil {
		return ""
	}
	return q.k.key
}

// batchSize returns the size of the queue's crash-recovery batch, or 0 outside crash recovery.
func (q *dueQueue) batchSize() int {
	switch {
	case q.head != nil:
		return q.head.batchSize
	case q.k.redeliverTo > q.k.at:
		return q.k.batchSize
	}
	return 0
}

// enqueue builds the queues, with the one that has waited longest first.
func (b *dueBuilder) enqueue(found []*dueRow) {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	queued := map[*blockedKey]bool{}
	for _, x := range found {
		if x.key == "" {
			b.queues = append(b.queues, &dueQueue{since: x.due, head: x})
			continue
		}
		k := l.blocked[x.key]
		if k == nil {
			k = b.blockFor(x)
		}
		switch {
		case !k.ready(l):
			b.waits = true
		case k.head.id == x.id, !k.hasHead() && !queued[k]:
			queued[k] = true
			b.queues = append(b.queues, &dueQueue{since: x.due, head: x, k: k})
		case k.hasHead():
			b.suspended = append(b.suspended, x)
		}
	}
	for _, k := range l.blocked {
		switch {
		case k.hasHead() || queued[k]:
		case !k.ready(l):
			b.waits = b.waits || k.claimed == 0
		case k.behind(l):
			b.queues = append(b.queues, &dueQueue{since: k.served, k: k})
		default:
			l.rejoin(k)
		}
	}
	slices.SortStableFunc(b.queues, func(x, y *dueQueue) int {
		return cmp.Or(cmp.Compare(x.since, y.since), cmp.Compare(x.key(), y.key()))
	})
}

// blockFor blocks the key of an event that left its key's order, such as a delayed event. The event
// then gets a sequence above those of the claimed events, and below those of later events. The
// caller holds mu.
func (b *dueBuilder) blockFor(x *dueRow) *blockedKey {
	l := b.l
	k := &blockedKey{key: x.key, lane: x.lane, at: l.read, last: l.read, blockedIn: l.claims, unsaved: true}
	for _, f := range l.open {
		if f.has(x.key) {
			k.waitsFor = f.number
		}
	}
	l.blocked[x.key], l.unsaved[x.key] = k, true
	return k
}

// maxDrains limits the blocked keys without a due head in one claim, because each costs a query.
const maxDrains = 64

// fill reads the events, and takes as many as the claim can hold.
func (b *dueBuilder) fill(ctx context.Context) error {
	b.preferRecovery()
	c, limit := b.d.claim, b.p.MaxRecords
	if len(b.queues) > limit {
		b.queues, c.More = b.queues[:limit], true
	}
	if err := b.readHeads(ctx); err != nil {
		return err
	}
	// A head can also cost queries, for its successors and a large payload. The claim therefore ends
	// while half of its time is left, or a distant database would make every attempt time out.
	deadline, limited := ctx.Deadline()
	reserve := time.Until(deadline) / 2
	share, drains := b.keyShare(), 0
	for _, q := range b.queues {
		if n := q.batchSize(); n > 0 {
			limit = min(limit, n)
		}
		if q.head == nil {
			drains++
		}
		room := limit - len(c.Records)
		late := limited && len(c.Records) > 0 && time.Until(deadline) < reserve
		if room <= 0 || drains > maxDrains || late {
			c.More = true
			return nil
		}
		if full, err := b.take(ctx, q, min(share, room)); err != nil || full {
			c.More = true
			return err
		}
	}
	return nil
}

// keyShare returns the maximum number of records per key.
func (b *dueBuilder) keyShare() int {
	keys := 0
	for _, q := range b.queues {
		if q.k != nil {
			keys++
		}
	}
	return cmp.Or(b.p.KeyShare, max(1, b.p.MaxRecords/max(1, keys)))
}

// preferRecovery limits the claim to crash-recovery batches, if there are any.
func (b *dueBuilder) preferRecovery() {
	if !slices.ContainsFunc(b.queues, func(q *dueQueue) bool { return q.batchSize() > 0 }) {
		return
	}
	all := len(b.queues)
	b.queues = slices.DeleteFunc(b.queues, func(q *dueQueue) bool { return q.batchSize() == 0 })
	b.d.claim.More, b.d.claim.Exclusive = len(b.queues) < all, true
}

// readHeads reads the events of the due delivery state rows.
func (b *dueBuilder) readHeads(ctx context.Context) error {
	byID := map[int64]*dueQueue{}
	var ids []int64
	for _, q := range b.queues {
		if q.head != nil {
			byID[q.head.id] = q
			ids = append(ids, q.head.id)
		}
	}
	sc, bytes := b.l.db.scanner(b.now), 0
	for chunk := range slices.Chunk(ids, maxListSize) {
		err := b.l.db.query(ctx, func(rows *sql.Rows) (bool, error) {
			r := &row{}
			if err := sc.scan(rows, r); err != nil {
				return false, err
			}
			if bytes += r.rec.Size(); bytes > b.p.MaxBytes { // it is read again if it fits after all
				r.large, r.rec.Payload = r.large || len(r.rec.Payload) > 0, nil
			}
			byID[r.id].event = r
			return true, nil
		}, eventsWithIDsSQL(b.l.db.dialect, `{columns}`), inlineLimit(b.p), idList(chunk))
		if err != nil {
			return err
		}
	}
	return b.applyOverrides(ctx, ids)
}

// take adds up to n records of a queue to the claim. full reports that not even one fits.
func (b *dueBuilder) take(ctx context.Context, q *dueQueue, n int) (full bool, err error) {
	dr := &drain{key: q.key(), first: len(b.d.claim.Records)}
	if q.head != nil {
		if q.event == nil {
			q.failure = "the event row was deleted"
		}
		if q.failure != "" {
			b.failed = append(b.failed, q)
			return false, nil
		}
		if dr.first > 0 && b.bytes+q.event.size > b.p.MaxBytes {
			return true, nil
		}
		if found, err := b.l.db.fetchLarge(ctx, q.event); err != nil || !found {
			return false, err
		}
		b.takeHead(q, dr)
	}
	if q.k != nil {
		if err := b.takeSuccessors(ctx, q, dr, n-len(dr.events)); err != nil {
			return false, err
		}
	}
	switch {
	case len(dr.events)+len(dr.delayed) > 0, dr.omits:
		b.d.drains = append(b.d.drains, dr)
	case dr.to == 0:
		return q.head == nil, nil
	default: // the key has no events up to dr.to, which the next owner can find out again
		b.l.mu.Lock()
		defer b.l.mu.Unlock()
		q.k.at = max(q.k.at, dr.to)
		q.k.endRedelivery()
		b.l.rejoin(q.k)
	}
	return false, nil
}

func (b *dueBuilder) takeHead(q *dueQueue, dr *drain) {
	x, r := q.head, q.event
	r.pos = x.pos
	r.rec.Attempts, r.rec.Starts, r.rec.Waited = x.attempts, x.starts, time.Duration(x.waited)*time.Microsecond
	r.rec.ReplayedAt = r.replayedAt(x.unorderedSince)
	replayed := x.key != r.rec.Key
	if !replayed && (x.page != 0 || q.k == nil || !b.hasOlderSequences(q.k)) {
		r.rec.Sequence = outrider.Sequence{Page: x.page, Pos: x.pos}
	}
	b.noteRedelivery(r, x.state != "SCHEDULED")
	dr.hasHead = true
	b.add(dr, r)
}

func (b *dueBuilder) noteRedelivery(r *row, redelivery bool) {
	if redelivery {
		b.d.claim.Redelivery = true
	} else {
		b.d.claim.MarkUntried(r.rec.Row)
	}
}

func (b *dueBuilder) add(dr *drain, r *row) {
	b.bytes += r.size
	b.d.claim.Records = append(b.d.claim.Records, r.rec)
	dr.events = append(dr.events, r.eventRef)
}

// takeSuccessors adds up to n events that follow the head or the position of a key.
func (b *dueBuilder) takeSuccessors(ctx context.Context, q *dueQueue, dr *drain, n int) error {
	l, k := b.l, q.k
	l.mu.Lock()
	after, upTo, last := max(k.at, dr.head().pos), l.read, k.last
	redelivery := k.redeliverTo > after
	l.mu.Unlock()
	if redelivery {
		upTo = k.redeliverTo
	}
	if n <= 0 || after >= last || (q.batchSize() > 0) != (redelivery && k.batchSize > 0) {
		return nil
	}
	rows, complete, err := b.readSuccessors(ctx, span{after: after, upTo: upTo, key: k.key}, n)
	if err != nil {
		return err
	}
	heads := len(dr.events)
	for i := range rows {
		r := &rows[i]
		page := k.page
		if !redelivery {
			page = b.inheritedPage(k, r.pos)
		}
		if !r.later && len(dr.events) > heads && page != dr.page {
			return nil // a blocked key stores only one page number
		}
		switch dr.to = r.pos; {
		case l.omits(r):
			dr.omits = true
		case r.later:
			dr.delayed = append(dr.delayed, *r)
		case !r.gone:
			b.noteRedelivery(r, redelivery)
			if redelivery && len(dr.events) == 0 {
				r.rec.Starts = k.starts
			}
			if page == 0 || r.rec.AvailableAt.IsZero() { // see freshClaim.setSequences
				r.rec.Sequence = outrider.Sequence{Page: page, Pos: r.pos}
			}
			dr.page = page
			b.add(dr, r)
		}
	}
	if complete {
		dr.to = upTo
	}
	return nil
}

// readSuccessors reads up to n events that fit into the claim. complete reports that s has no more.
func (b *dueBuilder) readSuccessors(ctx context.Context, s span, n int) (rows []row, complete bool, err error) {
	room := b.p.MaxBytes - b.bytes
	s.inline, s.need = inlineLimit(b.p), func() (int, int) { return n - len(rows), room }
	complete = true
	_, err = b.l.db.log.read(ctx, s, func(r *row) bool {
		if len(rows) == n || room < r.size && len(rows)+len(b.d.claim.Records) > 0 {
			complete = false
			return false
		}
		room -= r.size
		rows = append(rows, *r)
		return true
	})
	if err != nil {
		return nil, false, err
	}
	var large []*row
	for i := range rows {
		if r := &rows[i]; r.large && !r.later && !b.l.omits(r) {
			large = append(large, r)
		}
	}
	return rows, complete, b.l.db.fetchPayloads(ctx, large)
}

// hasOlderSequences reports whether events of a key may follow that keep their sequences from before
// the acquisition. A new sequence would be above theirs, so an event sent before them gets none.
func (b *dueBuilder) hasOlderSequences(k *blockedKey) bool {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.redo) > 0 || k.redeliverTo > k.at {
		return true
	}
	return !k.inherited && slices.ContainsFunc(l.inherited, func(p page) bool { return k.at < min(p.To, k.last) })
}

// inheritedPage returns the page in which an event was in flight before the acquisition, or 0. A key
// that was blocked at that time had no events in those pages.
func (b *dueBuilder) inheritedPage(k *blockedKey, pos int64) int64 {
	if k.inherited {
		return 0
	}
	for _, p := range b.l.inherited {
		if p.From < pos && pos <= p.To {
			return p.Page
		}
	}
	return 0
}
