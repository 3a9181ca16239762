package rowstore

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// due fills a Due claim: with rows that wait for another try, those that were
// delayed, and what keys have beyond their share.
type due struct {
	l   *lease
	p   store.ClaimParams
	c   *claim
	xs  *exceptions
	now int64

	unmapped *unmapped

	queued map[place]string // rows that come from a key's burst
	more   bool             // there is something for the next claim
}

// claimDue hands out what is due. It marks exceptions as in hand itself, so that an
// operator who acts on them at the same moment comes before or after, never in
// between.
func (l *lease) claimDue(ctx context.Context, p store.ClaimParams) (*claim, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.tidyUp(ctx); err != nil {
		return nil, err
	}
	defer l.begin()()
	b := &due{l: l, p: p, c: l.newClaim(store.Due), queued: map[place]string{}}
	if err := b.read(ctx); err != nil {
		b.c.abandon()
		return nil, fmt.Errorf("rowstore: read due events of lease %d: %w", l.ID, l.st.explain(err))
	}
	l.mu.Lock()
	b.c.claim.Exclusive = len(b.c.rows) > 0 && b.c.sort == inPieces
	b.c.claim.Alone = b.c.claim.Exclusive && len(b.c.rows) == 1
	if len(b.c.rows) > 0 {
		l.claims++
		b.c.no = l.claims
		l.dues[b.c] = struct{}{}
	}
	l.mu.Unlock()
	if err := b.c.mark(ctx, nil); err != nil {
		b.c.forget()
		return nil, err
	}
	return b.c, nil
}

func (b *due) read(ctx context.Context) (err error) {
	if err := b.l.st.row(ctx, []any{&b.now}, `select `+b.l.st.now); err != nil {
		return err
	}
	if b.unmapped, err = b.l.st.latestUnmapped(ctx, b.p.OrderSkip); err != nil {
		return err
	}
	if b.xs, err = b.l.exceptions(ctx); err != nil {
		return err
	}
	full, err := b.offer(ctx, b.heads())
	if err != nil {
		return err
	}
	if !full {
		delayed, err := b.delayed(ctx)
		if err != nil {
			return err
		}
		if full, err = b.offer(ctx, delayed); err != nil {
			return err
		}
	}
	if !full {
		full, err = b.offer(ctx, b.beyond())
		if err != nil {
			return err
		}
	}
	b.c.claim.More = full || b.more
	return b.c.payloads(ctx)
}

// span is so many microseconds, or a century: the year 9999, by which people say never, is
// farther than a duration goes.
func span(micros int64) time.Duration {
	return time.Duration(min(micros, 100*365*24*time.Hour.Microseconds())) * time.Microsecond
}

// next notes when something falls due.
func (b *due) next(in time.Duration) {
	if d := &b.c.claim.NextDue; *d == 0 || in < *d {
		*d = in
	}
}

// heads are rows whose next try is due, in the order in which it was.
func (b *due) heads() []place {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	var found []*exception
	for _, x := range b.xs.rows {
		switch {
		case x.state != waiting:
		case x.due > b.now:
			b.next(span(x.due - b.now))
		case x.key != "" && b.xs.heads[x.key] != x:
		case x.key != "" && l.keys[x.key] > 0:
			b.c.claim.Waits = true
		default:
			found = append(found, x)
		}
	}
	slices.SortFunc(found, func(x, y *exception) int { return cmp.Or(cmp.Compare(x.due, y.due), cmp.Compare(x.at, y.at)) })
	ids := make([]place, 0, b.p.MaxRecords+1)
	for _, x := range found[:min(len(found), b.p.MaxRecords+1)] {
		ids = append(ids, x.at)
	}
	return ids
}

// delayed are rows that were not to be sent before now. Those of keys that are held
// back, or of which something is in hand, wait for that.
func (b *due) delayed(ctx context.Context) ([]place, error) {
	e := b.l.st.events
	if e.AvailableAt == "" {
		return nil, nil
	}
	from, args := e.firstPending(pendingQuery{where: ` and ` + e.compareTime(e.AvailableAt, `>`, `0`), byTime: e.AvailableAt, timeOnly: true}, 1)
	var next sql.NullInt64
	err := b.l.st.row(ctx, []any{&next}, `select (select `+e.micros(e.columns[e.AvailableAt])+` from `+from+`)`, args...)
	if err != nil {
		return nil, err
	}
	if next.Valid {
		b.next(max(dueNow, span(next.Int64-b.now)))
	}
	l := b.l
	l.mu.Lock()
	limit := b.p.MaxRecords + 1 + len(l.hand) + len(l.others) + len(l.passed) + len(b.xs.rows)
	l.mu.Unlock()
	from, args = e.firstPending(pendingQuery{where: ` and ` + e.compareTime(e.AvailableAt, `<=`, `0`), byTime: e.AvailableAt}, limit)
	ids, err := l.st.idsOf(ctx, from, ``, args...)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(ids, func(id place) bool {
		_, hand := l.hand[id]
		_, other := l.others[id]
		_, ended := l.looks.ended[id]
		x := b.xs.rows[id]
		if p, ok := l.passed[id]; ok && (b.held(p.key) || b.unmapped.blocks(p.key, id)) {
			return true
		}
		return hand || other || ended || x != nil && x.state != pending
	}), nil
}

// held reports whether nothing of a key can be sent before something else is
// settled. Called with mu held.
func (b *due) held(key string) bool {
	if key == "" || b.xs.heads[key] == nil && (b.l.keys[key] == 0 || b.c.share[key] > 0) {
		return false
	}
	b.c.claim.Waits = b.c.claim.Waits || b.l.keys[key] > 0
	return true
}

// beyond are rows that keys have beyond their share: of each as many again, those
// first that have waited longest.
func (b *due) beyond() []place {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	var free []string
	for key, k := range l.bursts {
		switch {
		case len(k.rows) == 0, b.xs.heads[key] != nil:
		case l.keys[key] > 0:
			b.c.claim.Waits = true
		default:
			free = append(free, key)
		}
	}
	slices.SortFunc(free, func(x, y string) int {
		return cmp.Or(cmp.Compare(l.bursts[x].served, l.bursts[y].served), cmp.Compare(x, y))
	})
	share := b.p.KeyShare
	if share == 0 {
		share = b.p.MaxRecords
	}
	var ids []place
	for _, key := range free {
		rows := l.bursts[key].rows
		for _, id := range rows[:min(share, len(rows))] {
			ids = append(ids, id)
			b.queued[id] = key
		}
		if len(ids) > b.p.MaxRecords {
			break
		}
	}
	return ids
}

// offer puts rows into the claim until it is full.
func (b *due) offer(ctx context.Context, ids []place) (full bool, err error) {
	if len(ids) == 0 {
		return false, nil
	}
	inPlace := slices.DeleteFunc(slices.Clone(ids), func(id place) bool { return !b.xs.rows[id].inPlace() })
	rows, err := b.l.fetch(ctx, ids, inPlace, inline(b.p))
	if err != nil {
		return false, err
	}
	l, c := b.l, b.c
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		r := rows[id]
		if r == nil { // it is not pending any more
			b.unqueue(id)
			continue
		}
		r.x = b.xs.rows[id]
		key := r.rec.Key
		head := r.x != nil && r.x.state == waiting
		switch {
		case !l.Lanes.Has(r.rec.Lane):
			l.others[id] = struct{}{}
		case !head && b.unmapped.blocks(key, id):
			l.passed[id] = passed{key: key}
			b.unqueue(id)
		case !head && b.held(key):
			l.passed[id] = passed{key: key}
		case key != "" && b.p.KeyShare > 0 && c.share[key] >= b.p.KeyShare:
			b.more = true
		case !c.fits(r, b.p):
			return true, nil
		default:
			c.add(r)
			b.unqueue(id)
		}
	}
	return false, nil
}

// unqueue takes a row out of its key's burst, which ends with its last one. Called
// with mu held.
func (b *due) unqueue(id place) {
	key, ok := b.queued[id]
	k := b.l.bursts[key]
	if !ok || k == nil {
		return
	}
	k.rows, k.served = k.rows[1:], b.l.claims+1
	if len(k.rows) == 0 && b.l.keys[key] == 0 {
		delete(b.l.bursts, key)
	}
}
