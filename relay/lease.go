package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// membership is the relay's time in one store.Session. Its goroutine, serve,
// takes leases and gives them back, and owns what is not said to be shared.
type membership struct {
	relay *Relay
	sess  store.Session
	dests []*holding
	next  chan store.Session // from rejoin
	waker waker
	wg    sync.WaitGroup // workers
	// handing: leases are being given back, so renewals find them gone.
	handing atomic.Bool

	lastRenewal time.Duration // renew's
	renewFails  int           // the same, in a row
	drains      int64         // orders to have nothing in hand so far

	// mu guards what workers and renew tell.
	mu      sync.Mutex
	members map[int64]*member // by lease
	drained []drained
	over    []*worker
}

// member is a lease with its worker.
type member struct {
	w     *worker
	lease store.Lease
	drain int64 // number of the order to have nothing in hand
	idle  bool  // it has
}

// drained is a worker's word that it has nothing in hand, as it was ordered to.
type drained struct {
	w     *worker
	drain int64
}

// holding is what the relay has of one destination.
type holding struct {
	d          *destination
	op         *operation
	mergeAt    time.Duration // not before; after a Merge that came too early
	mergeErrs  int           // Merges in a row that were not answered
	acquireAt  time.Duration // not before, after an error
	unsure     *member       // a Release of it was not answered: it may have fewer lanes than it is taken to have
	shrinkErrs int           // Releases of lanes in a row that were not answered
	shrinkAt   time.Duration // not before, after one
	surplusAt  time.Duration // since when there are lanes to be given back; 0: there are none
}

// operation is a change of leases for which workers must have nothing in hand.
// While they end what they have, nothing new is sent of their lanes. So that a
// slow message holds up no key but its own, it is given up when one is set aside
// meanwhile, unless it is urgent.
type operation struct {
	of     []*member
	keep   store.LaneSet // for one member: what stays; for two: they are merged
	urgent bool
}

func newMembership(r *Relay, sess store.Session) *membership {
	m := &membership{relay: r, sess: sess, next: make(chan store.Session, 1),
		waker: newWaker(), members: map[int64]*member{}, lastRenewal: r.now()}
	for _, d := range r.dests {
		m.dests = append(m.dests, &holding{d: d})
	}
	return m
}

// serve runs until ctx ends, and returns nil then, or until the membership has
// to be given up for the one it returns.
func (m *membership) serve(ctx context.Context) store.Session {
	for {
		m.takeReports()
		if m.relay.renewer.valid() {
			for _, h := range m.dests {
				m.balance(ctx, h)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.waker:
		case sess := <-m.next:
			m.dropAll()
			return sess
		}
	}
}

// leases lists those held, for renew.
func (m *membership) leases() []store.Lease {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]store.Lease, 0, len(m.members))
	for _, x := range m.members {
		out = append(out, x.lease)
	}
	return out
}

// lost ends the workers of leases that a renewal did not find held any more,
// unless they have been given back or acquired anew meanwhile.
func (m *membership) lost(asked []store.Lease, ids []int64) {
	for _, id := range ids {
		i := slices.IndexFunc(asked, func(l store.Lease) bool { return l.ID == id })
		m.mu.Lock()
		x := m.members[id]
		m.mu.Unlock()
		if i < 0 || x == nil || x.lease.Epoch != asked[i].Epoch {
			continue
		}
		x.w.loseLease()
		if f := m.relay.cfg.Hooks.LeaseLost; f != nil {
			f(x.lease.Destination)
		}
		m.relay.log.rateLimited("lost "+x.lease.Destination, "lease lost", "destination", x.lease.Destination,
			"lease", id)
	}
}

// takeReports takes over what workers have told.
func (m *membership) takeReports() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, x := range m.members {
		if slices.Contains(m.drained, drained{x.w, x.drain}) {
			x.idle = true
		}
		if slices.Contains(m.over, x.w) {
			delete(m.members, id)
		}
	}
	m.drained, m.over = nil, nil
}

// add begins the work on a lease.
func (m *membership) add(d *destination, l store.Lease) {
	w := m.newWorker(d, l)
	m.mu.Lock()
	m.members[l.ID] = &member{w: w, lease: l}
	m.mu.Unlock()
	m.wg.Go(func() {
		w.run()
		tell(m, &m.over, w)
	})
}

func tell[T any](m *membership, list *[]T, what T) {
	m.mu.Lock()
	*list = append(*list, what)
	m.mu.Unlock()
	m.waker.signal()
}

// of lists a destination's members, largest first.
func (m *membership) of(d *destination) []*member {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []*member
	for _, x := range m.members {
		if x.w.dest == d {
			out = append(out, x)
		}
	}
	slices.SortFunc(out, func(a, b *member) int {
		if n := b.lease.Lanes.Len() - a.lease.Lanes.Len(); n != 0 {
			return n
		}
		return int(a.lease.ID - b.lease.ID)
	})
	return out
}

// balance brings what is held of a destination to this relay's fair share among
// those that serve it.
func (m *membership) balance(ctx context.Context, h *holding) {
	if h.op != nil {
		m.proceed(ctx, h)
		return
	}
	held := m.of(h.d)
	if x := h.unsure; x != nil && slices.Contains(held, x) {
		if m.relay.now() >= h.acquireAt {
			h.unsure = nil
			m.begin(h, &operation{of: []*member{x}, keep: x.lease.Lanes, urgent: true}) // whose answer tells
		}
		return
	}
	lanes := 0
	for _, x := range held {
		lanes += x.lease.Lanes.Len()
	}
	relays := max(1, int(h.d.serving.Load()))
	share := (outrider.Lanes + relays - 1) / relays
	switch {
	case lanes < share:
		m.acquire(ctx, h, share-lanes)
	case lanes > share:
		m.shrink(h, held, lanes-share)
	}
	if lanes <= share {
		h.surplusAt = 0
	}
	if lanes >= share {
		m.relay.troubles.end("acquire " + h.d.Name) // there is nothing to be asked for
	}
	if h.op == nil && len(held) > 1 && lanes <= share {
		m.merge(h, held)
	}
}

func (m *membership) acquire(ctx context.Context, h *holding, lanes int) {
	if m.relay.now() < h.acquireAt {
		return
	}
	actx, cancel := context.WithTimeout(ctx, m.relay.cfg.LeaseTTL)
	defer cancel()
	got, err := m.sess.Acquire(actx, store.AcquireParams{Destination: h.d.Name, Lanes: lanes})
	if ctx.Err() != nil && err != nil {
		return
	}
	m.relay.storeError(h.d.Name, "acquire", err)
	if err != nil {
		h.acquireAt = m.relay.now() + m.relay.cfg.Grace/4
		return
	}
	for _, l := range got {
		m.add(h.d, l) //nolint:contextcheck // a worker outlives ctx: what it has begun it may end
	}
}

// shrink begins to give lanes back, of the largest lease. It waits for a moment in
// which that has no slow message in hand, but no longer than one may last.
func (m *membership) shrink(h *holding, held []*member, surplus int) {
	now := m.relay.now()
	if h.surplusAt == 0 {
		h.surplusAt = now
	}
	if now < h.shrinkAt {
		return
	}
	x := held[0]
	urgent := now-h.surplusAt >= h.d.PublishTimeout
	if x.w.status.slow.Load() && !urgent {
		return
	}
	m.begin(h, &operation{of: []*member{x}, keep: x.lease.Lanes.First(max(0, x.lease.Lanes.Len()-surplus)), urgent: urgent})
}

// merge begins to join the two smallest leases, so that the same table is not
// read once for each. They have to meet at one place for that, so it waits until
// neither has a backlog to get through first. After an attempt that came too
// early it waits until both have nothing to do, as they have at the place where
// the store stops them.
func (m *membership) merge(h *holding, held []*member) {
	if _, ok := m.sess.(store.Merger); !ok {
		return
	}
	a, b := held[len(held)-2], held[len(held)-1]
	if m.relay.now() < h.mergeAt && (h.mergeErrs > 0 || !(a.w.status.idle.Load() && b.w.status.idle.Load())) {
		return
	}
	for _, x := range []*member{a, b} {
		if x.w.status.slow.Load() || x.w.status.backlog.Load() {
			return
		}
	}
	m.begin(h, &operation{of: []*member{a, b}})
}

// begin has the workers of an operation end what they have in hand.
func (m *membership) begin(h *holding, op *operation) {
	h.op = op
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, x := range op.of {
		m.drains++
		x.drain, x.idle = m.drains, false
		x.w.mailbox.sendCommand(command{drain: x.drain})
	}
}

// mergePause is how long after an attempt to merge that came too early busy
// workers are left alone.
const mergePause = 10 * time.Second

// mergeTries are calls of one merge until it is answered, within half a second.
const mergeTries = 5

// proceed goes on with an operation once its workers have nothing in hand.
func (m *membership) proceed(ctx context.Context, h *holding) {
	op := h.op
	m.mu.Lock()
	gone, ready, slow := false, true, false
	for _, x := range op.of {
		gone = gone || m.members[x.lease.ID] != x
		ready = ready && x.idle
		slow = slow || x.w.status.slow.Load()
	}
	m.mu.Unlock()
	giveUp := gone || !ready && slow && !op.urgent
	if !giveUp && !ready {
		return
	}
	h.op = nil
	switch {
	case giveUp:
		if len(op.of) == 2 {
			h.mergeAt = m.relay.now() + mergePause
		}
		for _, x := range op.of {
			m.resume(x, x.lease)
		}
	case len(op.of) == 2:
		m.doMerge(ctx, h, op.of[0], op.of[1])
	default:
		m.doShrink(ctx, h, op.of[0], op.keep)
	}
}

// resume lets a worker go on with a lease; one without lanes ends it.
func (m *membership) resume(x *member, l store.Lease) {
	m.mu.Lock()
	x.drain, x.idle = 0, false
	if l.Lanes == 0 {
		delete(m.members, x.lease.ID)
	} else {
		x.lease = l
	}
	m.mu.Unlock()
	if l.Lanes == 0 {
		x.w.mailbox.sendCommand(command{leave: true})
	} else {
		x.w.mailbox.sendCommand(command{resume: &l})
	}
}

func (m *membership) doShrink(ctx context.Context, h *holding, x *member, keep store.LaneSet) {
	rctx, cancel := context.WithTimeout(ctx, m.relay.cfg.LeaseTTL)
	defer cancel()
	left, err := m.sess.Release(rctx, x.lease, keep)
	if ctx.Err() == nil {
		m.relay.storeError(x.lease.Destination, "release", unlessFenced(err))
	}
	switch {
	case errors.Is(err, store.ErrFenced):
		x.w.loseLease()
	case err != nil:
		// The worker stood still for it: ever more seldom.
		now, pause := m.relay.now(), m.relay.cfg.Grace/4
		h.unsure, h.acquireAt = x, now+doubled(pause, time.Minute, h.shrinkErrs)
		if h.shrinkErrs > 0 {
			h.shrinkAt = now + doubled(mergePause, time.Hour, h.shrinkErrs-1)
		}
		h.shrinkErrs++
		m.resume(x, x.lease)
	default:
		if keep != x.lease.Lanes { // else it was only asked what has become of the last one
			h.shrinkErrs = 0
		}
		m.resume(x, left)
	}
}

func (m *membership) doMerge(ctx context.Context, h *holding, a, b *member) {
	rctx, cancel := context.WithTimeout(ctx, m.relay.cfg.LeaseTTL)
	defer cancel()
	var joined store.Lease
	var ok bool
	var err error
	// It may have taken effect although the answer was lost. A relay that did not
	// learn of it would take itself to have fewer lanes than it keeps from others.
	for try := range mergeTries {
		if try > 0 {
			sleep(rctx, jitter(doubled(20*time.Millisecond, time.Second, try-1)))
		}
		joined, ok, err = m.sess.(store.Merger).Merge(rctx, a.lease, b.lease) //nolint:errcheck // what begins a merge has asked
		if ctx.Err() == nil {
			m.relay.storeError(h.d.Name, "merge", unlessFenced(err))
		}
		if err == nil || errors.Is(err, store.ErrFenced) || rctx.Err() != nil {
			break
		}
	}
	if err == nil {
		h.mergeErrs = 0
	}
	switch {
	case err == nil && ok:
		a.w.status.reportIdle.Store(false)
		m.resume(b, store.Lease{})
		m.resume(a, joined)
	default:
		h.mergeAt = m.relay.now() + mergePause
		if err != nil { // its workers stood still for it: ever more seldom
			h.mergeAt = m.relay.now() + doubled(mergePause, time.Hour, h.mergeErrs)
			h.mergeErrs++
		}
		for _, x := range []*member{a, b} {
			x.w.status.reportIdle.Store(err == nil)
			m.resume(x, x.lease)
		}
	}
}

// unlessFenced is err, or nil for ErrFenced, which is an answer.
func unlessFenced(err error) error {
	if errors.Is(err, store.ErrFenced) {
		return nil
	}
	return err
}

// dropAll ends all workers; their leases are lost.
func (m *membership) dropAll() {
	m.mu.Lock()
	for _, x := range m.members {
		if f := m.relay.cfg.Hooks.LeaseLost; f != nil {
			f(x.lease.Destination)
		}
		x.w.loseLease()
	}
	m.mu.Unlock()
	m.wg.Wait()
}
