package pgstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Claim implements store.Session.
func (ses *session) Claim(ctx context.Context, p store.ClaimParams) (_ *store.Claim, err error) {
	defer ses.st.explain(&err)
	l := ses.leases.Get(p.Lease)
	if l == nil {
		return nil, store.ErrFenced
	}
	if p.MaxRecords <= 0 || p.MaxBytes <= 0 {
		return nil, fmt.Errorf("pgstore: ClaimParams.MaxRecords and MaxBytes are required")
	}
	if err := l.whereabouts(ctx); err != nil {
		return nil, err
	}
	for range changes {
		c, err := l.claim(ctx, p)
		if !errors.Is(err, errSetChanged) {
			return c, err
		}
	}
	return nil, errSetChanged
}

func (l *lease) claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	if p.Kind == store.Due {
		return l.claimDue(ctx, p)
	}
	// Pages of which nothing is left to be sent are settled at once and the
	// next one is read; the bound keeps a call short when there are many.
	for range 16 {
		c, err := l.claimFresh(ctx, p)
		if err != nil || c == nil || len(c.Records) > 0 || c.Waits {
			return l.withDrains(c), err
		}
		if err := l.flush(ctx); err != nil {
			return nil, err
		}
	}
	return l.withDrains(&store.Claim{Lease: l.Lease, More: true}), nil
}

// withDrains completes a fresh claim with what Due claims may hold once it is
// settled.
func (l *lease) withDrains(c *store.Claim) *store.Claim {
	if c == nil {
		c = &store.Claim{Lease: l.Lease}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.drains {
		c.NextDue = dueNow
	}
	l.drains = false
	return c
}

// flush settles claims without records that nothing else is in hand before.
func (l *lease) flush(ctx context.Context) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	ready := len(l.open) > 0 && len(l.open[0].records.Records) == 0
	l.mu.Unlock()
	if !ready {
		return nil
	}
	return l.commit(ctx, store.CommitParams{Lease: l.Lease}, store.CommitParams{})
}

// clear deletes the rows of keys that have gone back to the lease. The next
// commit does; at rest there may be none for long, and each look for freed keys
// would come to all of them.
func (l *lease) clear(ctx context.Context) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	return l.commit(ctx, store.CommitParams{Lease: l.Lease}, store.CommitParams{})
}

// claimFresh reads the next page. nil: there is none now. A claim without
// records covers a page all of which is held back or scheduled, unless it Waits.
func (l *lease) claimFresh(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	l.mu.Lock()
	l.forgotAt = l.forgot
	empty := len(l.open) > 0 && len(l.open[0].records.Records) == 0
	l.mu.Unlock()
	if empty {
		if err := l.flush(ctx); err != nil {
			return nil, err
		}
	}
	waits := &store.Claim{Lease: l.Lease, Waits: true}
	if full, err := l.full(ctx, p.MaxExceptions); err != nil {
		return nil, err
	} else if full {
		return waits, nil
	}
	l.mu.Lock()
	if len(l.redo) > 0 {
		again := l.redo[0]
		busy := len(l.open) > 0
		l.mu.Unlock()
		if busy && again.Limit > 0 {
			return waits, nil // one piece at a time
		}
		return l.readAgain(ctx, p, again)
	}
	if l.exclusive() {
		l.mu.Unlock()
		return waits, nil
	}
	l.mu.Unlock()
	if l.rejoin() {
		return waits, nil
	}
	stop := l.stopAt()
	l.mu.Lock()
	pos, burdened, gone := l.read, l.burdened(p.MaxExceptions), len(l.rejoined)
	l.mu.Unlock()
	if gone >= freedAtOnce {
		if err := l.clear(ctx); err != nil {
			return nil, err
		}
	}
	if burdened {
		return waits, nil
	}
	if pos.target == nil && stop != nil && pos.base.text == stop.text {
		return nil, nil
	}
	if pos.target == nil {
		if stop == nil && l.begun.of(pos) {
			return l.readWindow(ctx, p, l.begun.pos)
		}
		return l.openWindow(ctx, p, pos, stop)
	}
	return l.readWindow(ctx, p, pos)
}

// exclusive reports whether a piece of what was in hand at a death is in hand.
// Called with mu held.
func (l *lease) exclusive() bool {
	for _, f := range l.open {
		if f.records.Exclusive {
			return true
		}
	}
	return false
}

// inline is up to what size payloads are read along with their rows: what one of
// MaxRecords may have on average, but never less than 4 KiB.
func inline(p store.ClaimParams) int { return max(p.MaxBytes/p.MaxRecords, 4<<10) }

// openWindow takes a snapshot and reads what came since base. What fits a page
// is the window; else the window is set and its first page read.
func (l *lease) openWindow(ctx context.Context, p store.ClaimParams, pos position, stop *snapshot) (*store.Claim, error) {
	if stop != nil {
		pos.target, pos.top = stop, 0
		var err error
		if pos.top, err = l.highest(ctx); err != nil {
			return nil, err
		}
		return l.readWindow(ctx, p, pos)
	}
	limit := p.MaxRecords + 1
	var text string
	var near int64
	st := l.ses.st
	probe := l.probeRows(limit)
	found := st.takeBatch()
	reader := func(sql string, from any) func(*pgx.Batch) {
		return func(b *pgx.Batch) {
			b.Queue(sql, mask(l.Lanes), inline(p), from, limit, probe).
				Query(func(r pgx.Rows) error { return l.reader.rows(r, found, p.MaxBytes, l.size) })
		}
	}
	queries := []func(*pgx.Batch){
		func(b *pgx.Batch) {
			b.Queue(`select pg_current_snapshot()::text`).QueryRow(func(r pgx.Row) error { return r.Scan(&text) })
		},
		reader(st.sql.fresh, pos.base.xmax),
	}
	if len(pos.base.xip) > 0 {
		queries = append(queries, reader(st.sql.late, pos.base.xipText()))
	}
	if l.Lanes != store.AllLanes || int64(limit) > probe { // what is there may be others', and only a part was gone over
		queries = append(queries, func(b *pgx.Batch) {
			b.Queue(st.sql.many, pos.base.xmax, pos.base.xipText(), probe).QueryRow(func(r pgx.Row) error { return r.Scan(&near) })
		})
	}
	err := l.readOnly(ctx, queries...)
	if err != nil {
		return nil, fmt.Errorf("pgstore: read lease %d: %w", l.ID, err)
	}
	snap, err := parseSnapshot(text)
	if err != nil {
		return nil, err
	}
	rows := found.rows
	if len(rows) == 0 && near < probe {
		st.giveRows(found)
		if l.idle(pos, snap) {
			return nil, l.clear(ctx)
		}
		return nil, nil
	}
	if len(rows) > p.MaxRecords || bytesOf(rows) > p.MaxBytes || near >= probe {
		st.giveRows(found)
		pos.target = &snap
		if pos.top, err = l.highest(ctx); err != nil {
			return nil, err
		}
		return l.readWindow(ctx, p, pos)
	}
	found.sort()
	pg := page{Base: pos.base.text, Snap: snap.text, From: rows[0].id - 1, To: rows[len(rows)-1].id, Last: true}
	return l.handOut(ctx, p, pos, pg, found)
}

// probeRows returns how many rows of all lanes openWindow examines before it concludes that there is
// a backlog. That is twice as many as fill a page of limit rows if the keys are evenly distributed.
func (l *lease) probeRows(limit int) int64 {
	const atLeast = 20_000
	return min(l.ses.st.reach, max(atLeast, 2*int64(limit)*outrider.Lanes/int64(l.Lanes.Len())))
}

// idleWrite is how many transaction ids an idle lease passes before that is written.
const idleWrite = 10_000

// idle moves base on past a snapshot with nothing in it, so that the next look
// does not begin further and further back. Mostly in memory only: it is as true
// without. It reports whether so much has been passed that it is to be written: who
// has the lease next would read all of it in one look, and might not get through.
func (l *lease) idle(pos position, snap snapshot) (write bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.read.base.text != pos.base.text || l.read.target != nil {
		return false
	}
	l.read.base = snap
	if len(l.open) > 0 {
		return false
	}
	l.done.base = snap
	for _, k := range l.held {
		if k.target == nil && k.base.text == pos.base.text {
			k.base = snap // nothing came of this key either
		}
	}
	return snap.xmax-l.saved >= idleWrite
}

// readWindow reads the next page of a window, in order of ids. Rows that came
// late have ids that have been passed; mostly they are close behind hi, and one
// walk along the primary key from the first of them takes in all.
func (l *lease) readWindow(ctx context.Context, p store.ClaimParams, pos position) (*store.Claim, error) {
	st := l.ses.st
	from := pos.at
	if from == 0 && (pos.hi > 0 || pos.base.xmax > firstXID) {
		first, err := l.lowest(ctx, pos)
		if err != nil {
			return nil, err
		}
		from = max(pos.hi, pos.top) // nothing came
		if first > 0 {
			from = first - 1
		}
	}
	found := st.takeBatch()
	var err error
	behind, news := pos.hi-from, int64(0)
	if behind > walk {
		// hi may be an id that somebody chose, with nothing to be walked over
		// between it and the ids that have been given out.
		var given mark
		if given, err = st.given(ctx); err != nil {
			return nil, fmt.Errorf("pgstore: read lease %d: %w", l.ID, err)
		}
		behind, news = min(pos.hi, given.top)-from, min(pos.top, given.top)-pos.hi
	}
	// No more ids at once than can be gone over in a moment, whoever's they are.
	to := ahead(from, st.reach, pos.top)
	listed, err := l.keys.prepare(ctx, st.pool, l.Lanes, from, pos.top, p.MaxRecords)
	if err != nil {
		return nil, fmt.Errorf("pgstore: read lease %d: %w", l.ID, err)
	}
	switch {
	case from >= pos.hi && listed:
		err = l.queryListed(ctx, p, found, st.sql.newerListed, mask(l.Lanes), inline(p), from, to, pos.target.text, p.MaxRecords+1)
	case from >= pos.hi:
		err = l.query(ctx, p, found, st.sql.newer, mask(l.Lanes), inline(p), from, to, pos.target.text, p.MaxRecords+1)
	case behind <= max(walk, news) && listed:
		err = l.queryListed(ctx, p, found, st.sql.againListed, mask(l.Lanes), inline(p), from, to, pos.target.text, pos.base.text, p.MaxRecords+1)
	case behind <= max(walk, news):
		err = l.query(ctx, p, found, st.sql.again, mask(l.Lanes), inline(p), from, to, pos.target.text, pos.base.text, p.MaxRecords+1)
	default:
		to = ahead(pos.hi, st.reach, pos.top)
		err = l.query(ctx, p, found, st.sql.older, mask(l.Lanes), inline(p), pos.base.xmax, pos.base.xipText(), pos.hi, from,
			pos.target.text, p.MaxRecords+1)
		if room := p.MaxRecords + 1 - len(found.rows); err == nil && room > 0 && !found.more {
			err = l.query(ctx, p, found, st.sql.newer, mask(l.Lanes), inline(p), pos.hi, to, pos.target.text, room)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("pgstore: read lease %d: %w", l.ID, err)
	}
	rows := found.rows
	n := cut(rows[:min(len(rows), p.MaxRecords)], p.MaxBytes)
	whole := n == len(rows) && !found.more
	if whole && to < pos.top {
		if to, err = l.before(ctx, to, pos.top); err != nil {
			return nil, err
		}
	}
	pg := page{Base: pos.base.text, Snap: pos.target.text, From: from, Top: pos.top, Last: whole && to == pos.top}
	found.cut(n)
	pg.To = max(from, to)
	if !whole {
		pg.To = rows[n-1].id
	}
	return l.handOut(ctx, p, pos, pg, found)
}

// ahead is n ids beyond id, but not beyond top; ids may be near the end of all numbers.
func ahead(id, n, top int64) int64 {
	if top-id <= n {
		return top
	}
	return id + n
}

// before is the id in front of the next one that there is, which may be far.
func (l *lease) before(ctx context.Context, id, top int64) (int64, error) {
	next, err := l.readID(ctx, `select coalesce(min(id), 0) from outbox_events where id > $1 and id <= $2`, id, top)
	if next == 0 {
		return top, err
	}
	return next - 1, err
}

// reach is how many rows one statement goes over at most in search of a page: with few
// lanes, those of all others are on the way. It takes a part of the time that a
// claim has.
const reach = 200_000

// firstXID is the first transaction that a database's users can have: 3. A lease that
// begins there has all events before it.
const firstXID = 3

// walk is how many ids behind hi a window's rows are still looked for along the
// primary key, among those that are done.
const walk = 500_000

// query reads rows behind those there are.
func (l *lease) query(ctx context.Context, p store.ClaimParams, b *batch, sql string, args ...any) error {
	var q pgx.Batch
	q.Queue(sql, args...).Query(func(r pgx.Rows) error { return l.reader.rows(r, b, p.MaxBytes, l.size) })
	return l.ses.st.readEvents(ctx, &q)
}

// queryListed is query for a statement whose last two parameters are the lists of l.keys.
func (l *lease) queryListed(ctx context.Context, p store.ClaimParams, b *batch, sql string, args ...any) error {
	var q pgx.Batch
	q.Queue(customPlanSQL)
	q.Queue(sql, append(args, l.keys.own, l.keys.other)...).Query(func(r pgx.Rows) error { return l.reader.rows(r, b, p.MaxBytes, l.size) })
	return l.ses.st.readEvents(ctx, &q)
}

// readAgain reads a page that was in hand before, or the next piece of it.
func (l *lease) readAgain(ctx context.Context, p store.ClaimParams, pg page) (*store.Claim, error) {
	limit := p.MaxRecords
	if pg.Limit > 0 {
		limit = min(limit, pg.Limit)
	}
	found := l.ses.st.takeBatch()
	err := l.query(ctx, p, found, l.ses.st.sql.again, mask(l.Lanes), inline(p), pg.From, pg.To, pg.Snap, pg.Base, limit+1)
	if err != nil {
		return nil, fmt.Errorf("pgstore: read lease %d again: %w", l.ID, err)
	}
	rows := found.rows
	n := cut(rows[:min(len(rows), limit)], p.MaxBytes)
	whole := n == len(rows) && !found.more
	found.cut(n)
	l.mu.Lock()
	pos := l.read
	l.mu.Unlock()
	piece := pg
	if !whole {
		piece.To, piece.Last = rows[n-1].id, false
	}
	return l.handOut(ctx, p, pos, piece, found)
}

// cut is how many rows come before their payloads exceed max; at least one.
func cut(rows []row, limit int) int {
	sum := 0
	for i := range rows {
		sum += rows[i].size
		if sum > limit && i > 0 {
			return i
		}
	}
	return len(rows)
}

func bytesOf(rows []row) int {
	sum := 0
	for i := range rows {
		sum += rows[i].size
	}
	return sum
}

// begun is a window for which it is being found out where it begins. A backlog of an
// outage may take longer than one claim has: the next one goes on.
type begun struct {
	pos    position // with the window's target
	tx     uint64   // rows up to this transaction
	id     int64    // and id have been gone over
	lowest int64    // the lowest id that was found; 0: none
	done   bool
}

// of reports whether a window was begun at a position.
func (b *begun) of(pos position) bool {
	return b != nil && b.pos.base.text == pos.base.text && b.pos.hi == pos.hi
}

// lowest is the lowest id among a window's rows, 0 if there are none.
func (l *lease) lowest(ctx context.Context, pos position) (int64, error) {
	b, st := l.begun, l.ses.st
	if !b.of(pos) || b.pos.target.text != pos.target.text {
		b = &begun{pos: pos, tx: pos.base.xmax, id: math.MinInt64}
		var err error
		if b.lowest, err = l.readID(ctx, st.sql.first, pos.base.xipText()); err != nil {
			return 0, err
		}
		l.begun = b
	}
	for !b.done {
		var low, n, id int64
		var tx string
		var q pgx.Batch
		q.Queue(st.sql.early, b.tx, b.id, st.reach).QueryRow(func(r pgx.Row) error { return r.Scan(&low, &n, &tx, &id) })
		if err := st.readEvents(ctx, &q); err != nil {
			return 0, fmt.Errorf("pgstore: read lease %d: %w", l.ID, err)
		}
		b.lowest = lowest(b.lowest, low)
		if b.done = n < st.reach; b.done {
			break
		}
		var err error
		if b.tx, err = strconv.ParseUint(tx, 10, 64); err != nil {
			return 0, fmt.Errorf("pgstore: read lease %d: transaction %q: %w", l.ID, tx, err)
		}
		b.id = id
	}
	return b.lowest, nil
}

// highest is the highest id there is.
func (l *lease) highest(ctx context.Context) (int64, error) {
	return l.readID(ctx, `select coalesce(max(id), 0) from outbox_events`)
}

// readID reads where a window begins or ends. It is read as events are: where a
// partition is missing, it is another id.
func (l *lease) readID(ctx context.Context, sql string, args ...any) (id int64, err error) {
	var b pgx.Batch
	b.Queue(sql, args...).QueryRow(func(r pgx.Row) error { return r.Scan(&id) })
	if err := l.ses.st.readEvents(ctx, &b); err != nil {
		return 0, fmt.Errorf("pgstore: read lease %d: %w", l.ID, err)
	}
	return id, nil
}

// Forget implements store.Session.
func (ses *session) Forget(c *store.Claim) {
	if d, ok := c.Driver.(*due); ok {
		d.forget()
		return
	}
	f, ok := c.Driver.(*fresh)
	if !ok {
		return
	}
	l := f.l
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.open, f)
	if i < 0 {
		return
	}
	for _, g := range l.open[i:] {
		for _, k := range g.burst {
			if l.held[k.key] == k {
				delete(l.held, k.key)
			}
		}
	}
	// What was read again goes back in front, in one piece per claim.
	var back []page
	for _, g := range l.open[i:] {
		if g.records.Redelivery {
			pg := g.page
			pg.Alone = false
			back = append(back, pg)
		}
	}
	l.redo = append(back, l.redo...)
	page := l.read.page // numbers of pages never come again
	l.read = f.before
	l.forgot++
	l.read.page = page
	l.open = l.open[:i]
}

// rejoin lets held keys that stand where the lease stands move with it again.
// It needs that nothing is in hand; under load it asks for that now and then
// by having fresh claims wait, and reports so.
func (l *lease) rejoin() (wait bool) {
	l.mu.Lock()
	var near []*heldKey
	for _, k := range l.held {
		if k.head == 0 && k.inHand == 0 && k.near {
			near = append(near, k)
			if len(near) == 500 {
				break
			}
		}
	}
	if len(near) == 0 || l.done.target != nil || l.read.target != nil {
		l.joining = 0
		l.mu.Unlock()
		return false
	}
	if len(l.open) > 0 {
		wait = l.sinceJoin >= joinEvery
		l.mu.Unlock()
		return wait
	}
	l.sinceJoin = 0
	behind := 0
	for _, k := range near {
		if _, any := k.start(l); any && k.base.text != l.done.base.text {
			behind++ // some came since, to be drained first
			continue
		}
		delete(l.held, k.key)
		l.rejoined = append(l.rejoined, k.key)
	}
	defer l.mu.Unlock()
	// Those with a few left get the occasion to send them before the lease
	// moves on; not for ever.
	if behind > 0 && l.joining < joinTries {
		l.joining++
		return true
	}
	l.joining = 0
	return false
}

const (
	joinEvery = 16 // fresh claims between two occasions to rejoin
	joinTries = 8  // fresh claims refused at one occasion
)

// readOnly runs queries that see one snapshot.
func (l *lease) readOnly(ctx context.Context, queries ...func(*pgx.Batch)) error {
	var b pgx.Batch
	b.Queue(`begin isolation level repeatable read read only`)
	for _, q := range queries {
		q(&b)
	}
	b.Queue(`commit`) // what partitions there are is asked behind it: this snapshot may be older than the reading
	return l.ses.st.readEvents(ctx, &b)
}

func cmpInt(a, b int64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
