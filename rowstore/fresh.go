package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Claim implements store.Session.
func (ses *session) Claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	l := ses.leases.Get(p.Lease)
	if l == nil {
		return nil, store.ErrFenced
	}
	if p.MaxRecords <= 0 || p.MaxBytes <= 0 {
		return nil, errors.New("rowstore: ClaimParams.MaxRecords and MaxBytes are required")
	}
	read := l.claimDue
	if p.Kind != store.Due {
		read = l.claimFresh
		defer ses.st.work.begin()()
	}
	c, err := read(ctx, p)
	if errors.Is(err, errRenumbered) {
		c, err = read(ctx, p)
	}
	if err != nil {
		return nil, explainLargeObject(err)
	}
	if len(c.rows) == 0 {
		return c.claim, nil
	}
	if err := errors.Join(l.reportRequeued(ctx, c), ses.st.reportBackward(ctx, &c.rows[0])); err != nil && ctx.Err() == nil {
		ses.st.cfg.Logger.Warn("cannot check whether claimed rows were delivered before", "table", ses.st.events.Name, "error", err)
	}
	return c.claim, nil
}

// dueNow is a NextDue of which nobody waits for the end.
const dueNow = time.Nanosecond

// fresh fills a Fresh claim.
type fresh struct {
	l     *lease
	p     store.ClaimParams
	c     *claim
	xs    *exceptions
	now   int64
	only  int             // the lowest sort of rows that is wanted
	less  map[string]bool // keys of which less wanted ones stand in front
	full  bool            // the claim
	seen  int             // rows looked at
	found map[place]*row  // was read with their places
	later []*exception    // rows whose next try is due later, as another publisher has written

	unmapped *unmapped
}

// claimFresh reads pending rows.
func (l *lease) claimFresh(ctx context.Context, p store.ClaimParams) (*claim, error) {
	c := l.newClaim(store.Fresh)
	if l.exclusive() {
		c.claim.Waits = true
		return c, nil
	}
	if l.st.events.marks() || l.st.events.NextAttempt != "" {
		if err := l.ready(ctx); err != nil {
			return nil, err
		}
	}
	defer l.begin()()
	b := &fresh{l: l, p: p, c: c}
	if err := b.read(ctx); err != nil {
		c.abandon()
		return nil, fmt.Errorf("rowstore: read lease %d: %w", l.ID, l.st.explain(err))
	}
	l.st.more.Store(c.claim.More)
	l.mu.Lock()
	c.finish()
	for _, k := range l.bursts {
		if len(k.rows) > 0 {
			c.claim.NextDue = dueNow
			break
		}
	}
	l.mu.Unlock()
	marked := func(r row) bool {
		return l.st.events.marks() || r.unreadable != nil || r.x != nil && r.x.state == waiting
	}
	if len(b.later) == 0 && !slices.ContainsFunc(c.rows, marked) {
		return c, nil
	}
	err := c.mark(ctx, b.later)
	defer l.writing.Unlock()
	if err != nil {
		c.forget()
		return nil, err
	}
	return c, nil
}

// ready has done what has to be done before pending rows are read. A commit that is under way
// has found out what became of the one before it, and goes on meanwhile; what was forgotten is
// given back in any case, as the rest of its keys is behind it.
func (l *lease) ready(ctx context.Context) error {
	l.mu.Lock()
	forgot := len(l.forgot) > 0
	l.mu.Unlock()
	if forgot {
		l.writing.Lock()
	} else if !l.writing.TryLock() {
		return nil
	}
	defer l.writing.Unlock()
	return l.tidyUp(ctx)
}

// tidyUp finds out what became of the last write, and gives back what was marked and
// forgotten. Called with writing held.
func (l *lease) tidyUp(ctx context.Context) error {
	if err := l.resolve(ctx); err != nil {
		return err
	}
	return l.unmark(ctx)
}

// exclusive reports whether a claim is in hand that nothing may be beside.
func (l *lease) exclusive() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.open, func(c *claim) bool { return c.claim.Exclusive })
}

func (b *fresh) read(ctx context.Context) (err error) {
	if b.unmapped, err = b.l.st.latestUnmapped(ctx, b.p.OrderSkip); err != nil {
		return err
	}
	if b.xs, err = b.l.exceptions(ctx); err != nil {
		return err
	}
	if b.l.st.events.NextAttempt != "" {
		if err := b.l.st.row(ctx, []any{&b.now}, `select `+b.l.st.now); err != nil {
			return err
		}
	}
	full := b.p.MaxExceptions > 0 && b.xs.count >= b.p.MaxExceptions
	// What was in hand at a death goes before anything else, unless something of its
	// key stands in front; and it is nothing new, that would have to wait.
	for _, only := range []int{inPieces, isAgain, isNew} {
		to := b.xs.last[only]
		switch {
		case only == isNew && full:
			b.c.claim.Waits, b.c.claim.More = true, false
			return nil
		case only == isAgain && !full || only != isNew && to == "":
			continue
		case only == isNew:
			to = last
		}
		b.only, b.less, b.full, b.seen = only, map[string]bool{}, false, 0
		if err := b.fill(ctx, to); err != nil || len(b.c.rows) > 0 {
			return err
		}
	}
	return nil
}

// fill goes through pending rows up to a place until the claim is full. What is not
// wanted keeps the first ones from being enough. Each round reads from the first row
// on: one that has committed meanwhile, in front of what was read, comes before
// whatever was written after it.
func (b *fresh) fill(ctx context.Context, to place) error {
	for want := b.p.MaxRecords + 1; ; want *= 2 {
		ids, whole, err := b.pending(ctx, to, want)
		if err != nil {
			return err
		}
		some, err := b.offer(ctx, ids)
		if err != nil {
			return err
		}
		if b.full || whole || b.seen > 16*b.p.MaxRecords+1000 {
			b.c.claim.More = b.full || !whole && some || b.only != isNew && len(b.c.rows) > 0
			return b.c.payloads(ctx)
		}
	}
}

// pending are the first rows that are to be sent, with those in hand and passed
// over, and want others if there are so many.
func (b *fresh) pending(ctx context.Context, to place, want int) (ids []place, whole bool, err error) {
	l := b.l
	l.mu.Lock()
	limit := want + len(l.passed) + len(l.others) + len(b.xs.rows)
	if !l.st.events.marks() { // what is in hand looks pending
		limit += len(l.hand)
	}
	l.mu.Unlock()
	b.found = nil
	// Where next to all of them are wanted. Other servers than PostgreSQL would sort or copy all
	// that the rows hold.
	if l.st.kind == outrider.Postgres && want == b.p.MaxRecords+1 && limit <= want+want/16 {
		ids, b.found, err = l.head(ctx, limit, inline(b.p))
	} else {
		ids, err = l.st.first(ctx, limit)
	}
	whole = len(ids) < limit
	for i, id := range ids {
		if id > to {
			ids, whole = ids[:i], true
			break
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && b.only == isNew {
		l.tidy(ids)
	}
	return ids, whole, err
}

// first are the first rows that are pending, and not delayed.
func (s *Store) first(ctx context.Context, limit int) (ids []place, err error) {
	from, args := s.events.firstPending(pendingQuery{where: s.events.undelayed()}, limit)
	return s.idsOf(ctx, from, ``, args...)
}

// head is first with what the rows hold, and payloads of up to so many bytes.
func (l *lease) head(ctx context.Context, limit, inline int) (ids []place, rows map[place]*row, err error) {
	e := l.st.events
	rows = make(map[place]*row, limit)
	var lastFlag []byte
	columns, to := l.ses.deliveryReader(&lastFlag)
	from, args := e.firstPending(pendingQuery{where: e.undelayed(), records: true}, limit)
	// Behind the limit, as a record takes more to make than a row to find.
	err = l.st.rows(ctx, func(r *sql.Rows) error {
		w := &row{}
		if err := to.scan(r, w); err != nil {
			return err
		}
		ids, rows[w.at] = append(ids, w.at), w
		return nil
	}, `select `+columns+` from (select `+e.made+` from `+from+`) head`+e.once, append([]any{inline}, args...)...)
	if err != nil {
		return nil, nil, err
	}
	return ids, rows, l.ses.checkRead(ctx, rows, place(lastFlag))
}

// idsOf reads places from the events' table, by the index that is named with it.
func (s *Store) idsOf(ctx context.Context, table, where string, args ...any) (ids []place, err error) {
	p := s.events.placeDest()
	dest := p.dest()
	err = s.rows(ctx, func(r *sql.Rows) error {
		err := r.Scan(dest...)
		ids = append(ids, p.place())
		return err
	}, `select `+s.events.places()+` from `+table+` `+where, args...)
	return ids, err
}

// offer puts rows into the claim that may be part of it. some: there were some that
// nobody had looked at.
func (b *fresh) offer(ctx context.Context, ids []place) (some bool, err error) {
	l := b.l
	l.mu.Lock()
	ids = slices.DeleteFunc(slices.Clone(ids), func(id place) bool { return !b.unknown(id) })
	for _, id := range ids {
		delete(l.passed, id) // of a key that goes on: the claim may be full before it comes to this one
	}
	l.mu.Unlock()
	payloads := inline(b.p)
	for len(ids) > 0 && !b.full {
		if len(b.c.rows) >= b.p.MaxRecords {
			b.full = true
			break
		}
		// Beyond the first few there are rows that are passed over: what they hold is
		// read only of those that are not.
		n, rows := len(ids), b.found
		if rows == nil {
			n = min(n, b.p.MaxRecords)
			if rows, err = l.fetch(ctx, ids[:n], nil, payloads); err != nil {
				return some, err
			}
		}
		some = true
		b.choose(ids[:n], rows)
		b.seen += n
		ids, payloads = ids[n:], 0
	}
	return some, nil
}

// unknown reports whether a row has to be looked at. Called with mu held.
func (b *fresh) unknown(id place) bool {
	l := b.l
	if _, ok := l.hand[id]; ok {
		return false
	}
	if _, ok := l.looks.ended[id]; ok {
		return false
	}
	if _, ok := l.others[id]; ok {
		return false
	}
	if x := b.xs.rows[id]; x != nil && x.state != pending {
		return false
	}
	if p, ok := l.passed[id]; ok && b.unmapped.blocks(p.key, id) {
		return false
	}
	if p, ok := l.passed[id]; ok && b.excluded(p.key, id) && p.in == l.bursts[p.key] {
		b.waits(p.key)
		return false
	}
	return true
}

// excluded reports whether a row must wait for other rows of its key. Called with mu held.
func (b *fresh) excluded(key string, id place) bool {
	if key == "" {
		return false
	}
	_, stopped := b.l.stopped[key]
	_, burst := b.l.bursts[key]
	_, touched := b.l.looks.touched[key]
	return stopped || burst || touched || b.xs.blocks(key, id)
}

// waits notes that something comes when what is in hand is settled. Called with mu
// held.
func (b *fresh) waits(key string) {
	if _, burst := b.l.bursts[key]; !burst {
		b.c.claim.Waits = true
	}
}

// choose goes through rows in order.
func (b *fresh) choose(ids []place, rows map[place]*row) {
	l, c := b.l, b.c
	l.mu.Lock()
	defer l.mu.Unlock()
	c.rows, c.claim.Records = slices.Grow(c.rows, len(rows)), slices.Grow(c.claim.Records, len(rows))
	for _, id := range ids {
		r := rows[id]
		if r == nil {
			continue // it is not pending any more
		}
		key := r.rec.Key
		r.x = b.xs.rows[id]
		switch {
		case !l.Lanes.Has(r.rec.Lane):
			l.others[id] = struct{}{}
		case b.unmapped.blocks(key, id):
			l.passed[id] = passed{key: key}
		case b.excluded(key, id):
			b.pass(id, key)
			b.waits(key)
		case r.x == nil && r.due > b.now && b.now > 0:
			b.postpone(r)
		case r.x.sort() < b.only || key != "" && b.less[key]:
			b.less[key] = true
		case key != "" && b.p.KeyShare > 0 && c.share[key] >= b.p.KeyShare:
			l.bursts[key] = &burst{}
			c.bursts = append(c.bursts, key)
			b.pass(id, key)
		case !c.fits(r, b.p):
			b.full = true
			return
		default:
			c.add(r)
		}
	}
}

// pass records that a row has to wait. Sort keys hold times as they are stored, so where the query
// sorts by instant, a burst keeps the order of the query. Called with mu held.
func (b *fresh) pass(id place, key string) {
	k := b.l.bursts[key]
	if k == nil || !slices.ContainsFunc(b.l.st.events.order, (*Column).sortsAsInstant) {
		b.l.pass(id, key)
		return
	}
	k.rows = append(k.rows, id)
	b.l.passed[id] = passed{key, k}
}

// postpone takes over a retry that another publisher has planned: from here on it is one
// of ours, which its key waits for.
func (b *fresh) postpone(r *row) {
	x := &exception{at: r.at, key: r.rec.Key, lane: r.rec.Lane, state: waiting, due: r.due, attempts: r.rec.Attempts}
	x.stands(b.l.st.events, false)
	b.later = append(b.later, x)
	b.xs.add(x)
	if d := span(r.due - b.now); b.c.claim.NextDue == 0 || d < b.c.claim.NextDue {
		b.c.claim.NextDue = d
	}
}

// fits reports whether a row may be part of the claim beside what it has.
func (c *claim) fits(r *row, p store.ClaimParams) bool {
	n := len(c.rows)
	return n == 0 || n < p.MaxRecords && c.bytes+r.size <= p.MaxBytes && r.x.sort() == c.sort && (c.sort != inPieces || n < min(r.x.together, c.rows[0].x.together))
}

// add puts a row into the claim. Called with mu held.
func (c *claim) add(r *row) {
	if x := r.x; x != nil {
		r.rec.Attempts, r.rec.Starts = x.attempts, x.starts
		r.rec.Waited = time.Duration(x.waited) * time.Microsecond
		c.claim.Redelivery = c.claim.Redelivery || x.again || x.state == waiting
	}
	c.sort = r.x.sort()
	c.bytes += r.size
	c.share[r.rec.Key]++
	c.l.take(r)
	c.rows = append(c.rows, *r)
	c.claim.Records = append(c.claim.Records, r.rec)
}

// finish hands a Fresh claim out. Called with mu held.
func (c *claim) finish() {
	l := c.l
	c.claim.Exclusive = len(c.rows) > 0 && c.sort == inPieces
	c.claim.Alone = c.claim.Exclusive && len(c.rows) == 1
	if len(c.rows) > 0 {
		l.claims++
		c.no = l.claims
		l.open = append(l.open, c)
	}
}

// abandon lets go of a claim that nobody has got.
func (c *claim) abandon() {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	c.undo()
}
