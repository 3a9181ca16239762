package pgstore

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// due is the driver's part of a Due claim: exceptions by themselves first, then
// successors of held keys.
type due struct {
	l       *lease
	claim   *store.Claim
	singles []int64
	drains  []*drain
	page    int64
	settled bool
}

// drain is what a Due claim has of one held key.
type drain struct {
	key       string
	first     int     // index of its first record in the claim
	ids       []int64 // of its records
	to        int64   // the last row that was read
	all       bool    // nothing is left up to the key's target
	scheduled []row
	passed    []int64 // rows to pass over
	records   []outrider.Record
}

// ids are the row ids of the claim's records.
func (d *due) ids() []int64 {
	out := slices.Clone(d.singles)
	for _, dr := range d.drains {
		out = append(out, dr.ids...)
	}
	return out
}

// single is a due exception as it was read.
type single struct {
	row
	together int
	again    bool   // it may have been sent before
	failure  string // why it cannot be sent and becomes FAILED
}

const maxDrains = 64 // held keys in one Due claim

// claimDue hands out what is due of the exceptions, and of the keys that wait
// to be drained. It marks them as in hand itself, so that an operator who acts
// on them at the same moment comes before or after, never in between.
func (l *lease) claimDue(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return nil, err
	}
	c := &store.Claim{Lease: l.Lease, Kind: store.Due}
	l.mu.Lock()
	busy := l.exclusive()
	l.mu.Unlock()
	if busy {
		c.Waits = true
		return c, nil
	}
	next, err := l.lookDue(ctx)
	if err != nil {
		return nil, err
	}
	c.NextDue = next
	d := &due{l: l, claim: c}
	c.Driver = d
	var singles []single
	if next == dueNow {
		if singles, c.More, err = l.readSingles(ctx, p); err != nil {
			return nil, err
		}
	}
	if room := p.MaxRecords - len(singles); room > 0 && (len(singles) == 0 || singles[0].together == 0) {
		if err := l.readDrains(ctx, p, d, singles, room); err != nil {
			return nil, err
		}
	}
	d.pick(singles)
	if len(singles) == 0 && len(d.drains) == 0 {
		if c.NextDue == dueNow {
			c.NextDue, c.Waits = 0, true // for something in hand
		}
		return c, nil
	}
	return c, d.begin(ctx, singles)
}

// dueNow stands for "at once" in Claim.NextDue, where 0 means never.
const dueNow = time.Nanosecond

func (l *lease) inHandIDs() []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]int64, 0, len(l.inHand))
	for id := range l.inHand {
		out = append(out, id)
	}
	return out
}

// ready reports whether nothing is in hand that may hold records of the key.
// Called with mu held.
func (k *heldKey) ready(l *lease) bool {
	return len(l.open) == 0 || l.open[0].no > k.wait
}

// readSingles reads due exceptions: one key's only when nothing of the key is
// in hand in a fresh claim.
func (l *lease) readSingles(ctx context.Context, p store.ClaimParams) (found []single, more bool, err error) {
	inHand := l.inHandIDs()
	unready := []string{}
	l.mu.Lock()
	for key, k := range l.held {
		if !k.ready(l) {
			unready = append(unready, key)
		}
	}
	l.mu.Unlock()
	var out []single
	var b pgx.Batch
	b.Queue(l.ses.st.sql.due, mask(l.Lanes), inline(p), l.Destination, inHand, p.MaxRecords+1, unready).
		Query(func(r pgx.Rows) (err error) {
			out, more, err = l.singles(r, p.MaxRecords)
			return err
		})
	if err := l.ses.st.readEvents(ctx, &b); err != nil {
		return nil, false, fmt.Errorf("pgstore: read due events of lease %d: %w", l.ID, err)
	}
	if err := l.applyOverrides(ctx, out); err != nil {
		return nil, false, err
	}
	rows := make([]row, len(out))
	for i := range out {
		rows[i] = out[i].row
	}
	if n := cut(rows, p.MaxBytes); n < len(out) {
		out, more = out[:n], true
	}
	rows = rows[:len(out)]
	if err := l.ses.st.fetchLarge(ctx, rows); err != nil {
		return nil, false, err
	}
	return out, more, nil
}

// singles takes due exceptions from a result, up to limit or to what goes
// together.
func (l *lease) singles(res pgx.Rows, limit int) (out []single, more bool, err error) {
	defer res.Close()
	for res.Next() {
		s := single{row: row{rec: &outrider.Record{}}}
		v, err := l.reader.scan(res, &s.row)
		if err != nil {
			return nil, false, err
		}
		n := func(i int) int64 { return number(v[i]) }
		s.rec.Attempts, s.rec.Starts, s.together = int(n(0)), int(n(1)), int(n(2))
		s.rec.Waited = time.Duration(n(3)) * time.Microsecond
		if s.id == 0 {
			s.failure = "the event row was deleted, or its partition was dropped"
		}
		s.id, s.again = n(4), v[5][0] == 1
		s.rec.Sequence.Pos = s.id
		if s.together > 0 {
			limit = min(limit, s.together)
		}
		if len(out) >= limit {
			return out, true, nil
		}
		out = append(out, s)
	}
	return out, false, res.Err()
}

// number reads a binary int4 or int8.
func number(b []byte) int64 {
	if len(b) == 4 {
		return int64(int32(binary.BigEndian.Uint32(b)))
	}
	return int64(binary.BigEndian.Uint64(b))
}

// start is the id behind which successors beyond the key's base may be: those
// that the lease passed over, and in a window those that it has yet to come to.
// false: there are none, or it is not known yet. Called with mu held.
func (k *heldKey) start(l *lease) (int64, bool) {
	switch {
	case l.done.target == nil:
		return k.next - 1, k.next != 0
	case l.done.at == 0:
		return 0, false // rows with low ids come first, and are still to be seen
	case k.next != 0:
		return min(k.next-1, l.done.at), true
	}
	return l.done.at, true
}

// aim gives a free key the next stretch to be drained. false: nothing is left up
// to where the lease stands. Called with mu held.
func (k *heldKey) aim(l *lease) bool {
	if k.target != nil {
		return true
	}
	to := l.done.base
	if l.done.target != nil {
		to = *l.done.target
	}
	if to.text == k.base.text {
		k.near = l.done.target == nil
		return false
	}
	from, any := k.start(l)
	if !any {
		if l.done.target == nil {
			k.base, k.near = to, true
		}
		return false
	}
	k.target, k.noted, k.at, k.low, k.next, k.near = &to, false, from, k.next, 0, false
	return true
}

// drained reports whether nothing of the key is left up to where the lease
// stands, or is known of. Called with mu held.
func (k *heldKey) drained(l *lease) bool {
	if k.head != 0 || k.inHand > 0 || k.target != nil {
		return false
	}
	to := &l.done.base
	if l.done.target != nil {
		to = l.done.target
	}
	_, any := k.start(l)
	return !any || to.text == k.base.text
}

// readDrains reads successors of keys that are free, and of those whose heads
// are in the same claim: they are behind them there.
func (l *lease) readDrains(ctx context.Context, p store.ClaimParams, d *due, singles []single, room int) error {
	bytes := p.MaxBytes
	heads := map[int64]bool{}
	for i := range singles {
		bytes -= singles[i].size
		heads[singles[i].id] = singles[i].failure == "" // that is going to be FAILED, and goes on holding its key
	}
	if bytes <= 0 {
		return nil
	}
	keys, waits := l.drainable(heads)
	d.claim.Waits = waits
	if len(keys) == 0 {
		return nil
	}
	all := len(keys)
	keys = keys[:min(all, room, maxDrains)]
	share := room / len(keys)
	if p.KeyShare > 0 {
		share = min(share, p.KeyShare)
	}
	if suspects, limit := suspected(keys); limit > 0 {
		if len(singles) > 0 {
			d.claim.More = true
			return nil
		}
		keys = suspects[:min(len(suspects), limit)]
		share = min(share, max(1, limit/len(keys)))
	}
	// There may be nothing left of those that are looked at: the others are not
	// to wait until somebody asks again.
	l.plenty = len(keys) < all
	d.claim.More = d.claim.More || l.plenty
	var b pgx.Batch
	found := make([]batch, len(keys))
	for i, k := range keys {
		b.Queue(l.ses.st.sql.key, mask(l.Lanes), inline(p), k.key, max(k.at, k.head), k.target.text, k.base.text, share+1).
			Query(func(r pgx.Rows) error { return l.reader.rows(r, &found[i], p.MaxBytes, 0) })
	}
	if err := l.ses.st.readEvents(ctx, &b); err != nil {
		return fmt.Errorf("pgstore: read blocked keys of lease %d: %w", l.ID, err)
	}
	cuts, err := l.cutDrains(ctx, p, keys, found, share, bytes, len(singles) > 0)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, k := range keys {
		switch n := cuts[i]; {
		case n > 0:
			d.drains = append(d.drains, l.drain(k, found[i].rows[:n], n == len(found[i].rows) && !found[i].more))
		case len(found[i].rows) == 0 && k.head == 0:
			k.base, k.target, k.at, k.near = *k.target, nil, 0, true
		}
	}
	return nil
}

// cutDrains says how many of the rows found for each key fit the claim, and
// reads what was left out of those. some: the claim holds records already.
func (l *lease) cutDrains(ctx context.Context, p store.ClaimParams, keys []*heldKey, found []batch, share, bytes int, some bool) ([]int, error) {
	cuts := make([]int, len(keys))
	for i, k := range keys {
		room := share
		if k.head != 0 && p.KeyShare > 0 {
			room = min(room, p.KeyShare-1) // its head counts
		}
		rows := found[i].rows
		rows = rows[:min(len(rows), room)]
		if len(rows) == 0 || some && rows[0].size > bytes {
			continue // another time
		}
		n := cut(rows, bytes)
		if err := l.ses.st.fetchLarge(ctx, rows[:n]); err != nil {
			return nil, err
		}
		bytes -= bytesOf(rows[:n])
		cuts[i], some = n, true
	}
	return cuts, nil
}

// suspected picks the keys that were in hand at a death, and says how many
// records may go together.
func suspected(keys []*heldKey) (suspects []*heldKey, limit int) {
	for _, k := range keys {
		if k.together > 0 {
			suspects = append(suspects, k)
			if limit == 0 || k.together < limit {
				limit = k.together
			}
		}
	}
	return suspects, limit
}

// drainable picks held keys of which successors may be read now, first those that
// are known to have some, and one more than a claim takes if there are as many.
// waits says that some free one waits for a claim in hand.
func (l *lease) drainable(heads map[int64]bool) (keys []*heldKey, waits bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var maybe []*heldKey
	for _, k := range l.held {
		if k.inHand > 0 || !k.ready(l) {
			waits = waits || k.inHand == 0 && k.head == 0
			continue
		}
		switch {
		case k.head != 0 && heads[k.head] && k.target != nil, k.head == 0 && k.aim(l):
			if k.low != 0 || k.next != 0 {
				keys = append(keys, k)
			} else if len(maybe) <= maxDrains {
				maybe = append(maybe, k)
			}
		case k.head == 0:
			waits = waits || slices.ContainsFunc(l.open, func(f *fresh) bool { _, ok := f.skipped[k.key]; return ok })
		}
		if len(keys) > maxDrains {
			break
		}
	}
	return append(keys, maybe...), waits
}

// drain makes what a claim has of a held key. Called with mu held.
func (l *lease) drain(k *heldKey, rows []row, all bool) *drain {
	dr := &drain{key: k.key, all: all, to: rows[len(rows)-1].id}
	for j := range rows {
		r := &rows[j]
		if l.pass.has(r.id) {
			dr.passed = append(dr.passed, r.id)
			continue
		}
		if r.omitted() {
			continue
		}
		if r.later {
			dr.scheduled = append(dr.scheduled, *r)
			continue
		}
		r.rec.Sequence = outrider.Sequence{Pos: r.id}
		if len(dr.ids) == 0 && k.head == 0 {
			r.rec.Starts = k.starts
		}
		dr.ids = append(dr.ids, r.id)
		dr.records = append(dr.records, *r.rec)
	}
	return dr
}

// pick makes the claim of what was read.
func (d *due) pick(singles []single) {
	c := d.claim
	for i := range singles {
		s := &singles[i]
		if s.failure != "" {
			continue
		}
		c.Records = append(c.Records, *s.rec)
		d.singles = append(d.singles, s.id)
		c.Redelivery = c.Redelivery || s.again
		if s.together > 0 {
			c.Exclusive = true
			c.Alone = s.together == 1
		}
	}
	for _, dr := range d.drains {
		dr.first = len(c.Records)
		c.Records = append(c.Records, dr.records...)
		dr.records = nil
		if k := d.l.held[dr.key]; k != nil && k.together > 0 {
			c.Exclusive, c.Redelivery = true, true
			c.Alone = k.together == 1
		}
	}
	if len(d.drains) > 0 {
		c.NextDue = dueNow
	}
}

// begin marks the claim's records as in hand. Called with writing held.
func (d *due) begin(ctx context.Context, singles []single) error {
	l, c := d.l, d.claim
	ids, failures := []int64{}, map[string][]int64{}
	for _, s := range singles {
		if s.failure != "" {
			failures[s.failure] = append(failures[s.failure], s.id)
			continue
		}
		ids = append(ids, s.id)
	}
	var marked []int64
	d.page = l.nextPage()
	for i := range c.Records {
		r := &c.Records[i]
		if k := l.held[r.Key]; i < len(d.singles) && (k == nil || k.head != d.singles[i]) {
			r.Sequence = outrider.Sequence{} // outside the order of its key
			continue
		}
		r.Sequence.Page = d.page
	}
	first := func(b *pgx.Batch) *pgx.QueuedQuery {
		return b.Queue(`update outbox_leases set writes = writes + 1, page = greatest(page, $4) where lease = $1 and epoch = $2 and writes = $3 and gen = $3::bigint >> 5 and `+sameRun("$5"),
			l.ID, l.Epoch, l.writes.Count(), d.page, l.run)
	}
	others := []func(*pgx.Batch){func(b *pgx.Batch) {
		b.Queue(markDueSQL, l.ID, l.Epoch, l.writes.Count()+1, l.Destination, ids).
			Query(func(r pgx.Rows) (err error) {
				marked, err = pgx.CollectRows(r, pgx.RowTo[int64])
				return err
			})
		for message, failed := range failures {
			b.Queue(`
				update outbox_exceptions x set state = 'FAILED', class = 'other', last_failed = clock_timestamp(), message = $6
				from `+named, l.ID, l.Epoch, l.writes.Count()+1, l.Destination, failed, message)
		}
		for _, dr := range d.drains {
			k := l.held[dr.key]
			b.Queue(putKeySQL, l.ID, l.Epoch, l.writes.Count()+1, l.Destination, k.key, k.lane, k.head, k.base.text, &k.target.text,
				k.at, lowest(k.low, k.next), max(1, len(dr.ids)), k.starts, k.together, k.suspects)
		}
	}}
	lost := false
	what := &storekit.Write{Apply: func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, s := range singles {
			delete(l.waiting, s.id)
		}
		for i, id := range ids {
			l.waiting[id] = c.Records[i].Lane
		}
		if lost {
			return // nobody has the claim: what it holds is found again, as after Forget
		}
		for i, id := range ids {
			l.inHand[id] = c.Records[i].Lane
		}
		for _, dr := range d.drains {
			k := l.held[dr.key]
			k.inHand, k.noted = max(1, len(dr.ids)), true
		}
	}}
	if err := l.write(ctx, what, first, others...); err != nil {
		lost = true
		return err
	}
	d.drop(ids, marked)
	if len(c.Records) == 0 {
		// All that was read is not due yet, or gone: settle it at once.
		err := l.commit(ctx, store.CommitParams{Lease: l.Lease, Settle: []store.Settlement{{Claim: c}}}, store.CommitParams{})
		if err != nil {
			d.forget() // nobody has the claim
		}
		return err
	}
	return nil
}

// drop takes records out of the claim that an operator was quicker to act on.
func (d *due) drop(ids, marked []int64) {
	if len(ids) == len(marked) {
		return
	}
	l, c := d.l, d.claim
	l.mu.Lock()
	defer l.mu.Unlock()
	var records []outrider.Record
	var singles []int64
	for i, id := range d.singles {
		if slices.Contains(marked, id) {
			records = append(records, c.Records[i])
			singles = append(singles, id)
			continue
		}
		delete(l.inHand, id)
		delete(l.waiting, id)
		if k := l.held[c.Records[i].Key]; k != nil && k.head == id {
			k.head, k.at = 0, id // skipped
		}
	}
	shift := len(d.singles) - len(singles)
	c.Records = append(records, c.Records[len(d.singles):]...)
	d.singles = singles
	for _, dr := range d.drains {
		dr.first -= shift
	}
}

// forget makes due again what was claimed and is not going to be sent: it is
// found by the next Due claim, as after a lost answer.
func (d *due) forget() {
	l := d.l
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range d.singles {
		delete(l.inHand, id)
	}
	for _, dr := range d.drains {
		if k := l.held[dr.key]; k != nil {
			k.inHand = 0
		}
	}
}
