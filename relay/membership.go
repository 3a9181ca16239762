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

// membership is the lease manager of one store.Session. Its goroutine, serve, acquires,
// splits, merges and releases leases, and runs a worker for each.
type membership struct {
	relay *Relay
	sess  store.Session
	dests []*leaseBalance
	next  chan store.Session // from rejoin
	waker waker
	wg    sync.WaitGroup // workers
	// releasing is set at shutdown, when renewals are expected to report lost leases.
	releasing atomic.Bool
	// renewing has an element during a renewal. A renewal that overlapped Leave would register the
	// relay again.
	renewing chan struct{}
	renewNow waker // requests a renewal before its interval has passed
	// previewer is nil unless several destinations share the check for new events.
	previewer *previewer

	lastRenewal time.Duration // owned by renew
	renewFails  int           // consecutive; owned by renew
	drains      int64         // drain commands so far

	// mu guards the fields that workers and renew use.
	mu      sync.Mutex
	held    map[int64]*heldLease // by lease
	drained []drainReport
	exited  []*worker
}

// heldLease is a lease with its worker.
type heldLease struct {
	w     *worker
	lease store.Lease
	drain int64 // ID of the current drain command
	idle  bool  // the worker has completed it
}

// drainReport is a worker's report that it has completed a drain command.
type drainReport struct {
	w     *worker
	drain int64
}

// leaseBalance is the state of balancing one destination.
type leaseBalance struct {
	d          *destination
	op         *leaseChange
	mergeAt    time.Duration // not before; after a premature Merge
	mergeErrs  int           // consecutive Merge errors
	acquireAt  time.Duration // not before, after an error
	ambiguous  *heldLease    // its Release failed, so it may have fewer lanes than recorded
	shrinkErrs int           // consecutive Release errors
	shrinkAt   time.Duration // not before, after one
	surplusAt  time.Duration // since when the relay has too many lanes; 0: it does not
	yielded    bool          // it has given up a lease to a rival that is still present
}

// leaseChange is a split or merge, for which the workers must drain. Their lanes send nothing
// new meanwhile. Unless it is urgent, it is therefore canceled when a message turns out to be
// slow.
type leaseChange struct {
	of     []*heldLease
	keep   store.LaneSet // with one lease, the lanes that stay; two leases are merged
	urgent bool
}

func newMembership(r *Relay, sess store.Session) *membership {
	m := &membership{relay: r, sess: sess, next: make(chan store.Session, 1), renewing: make(chan struct{}, 1),
		renewNow: newWaker(), waker: newWaker(), held: map[int64]*heldLease{}, lastRenewal: r.now()}
	m.previewer = newPreviewer(r, sess, m.renewNow)
	for _, d := range r.dests {
		m.dests = append(m.dests, &leaseBalance{d: d})
	}
	return m
}

// serve returns nil when ctx ends or the relay is suspended, or else the session that replaces this one.
func (m *membership) serve(ctx context.Context) store.Session {
	for !m.relay.suspension.on.Load() {
		m.applyReports()
		if m.relay.renewer.valid() {
			for _, h := range m.dests {
				m.balance(ctx, h)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.waker:
		case <-m.relay.suspension.changed:
		case sess := <-m.next:
			m.dropAll()
			return sess
		}
	}
	return nil
}

// leases lists the held leases.
func (m *membership) leases() []store.Lease {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]store.Lease, 0, len(m.held))
	for _, x := range m.held {
		out = append(out, x.lease)
	}
	return out
}

// lost stops the workers of the leases that a renewal reported as lost, unless they were
// released or acquired again meanwhile.
func (m *membership) lost(asked []store.Lease, ids []int64) {
	for _, id := range ids {
		i := slices.IndexFunc(asked, func(l store.Lease) bool { return l.ID == id })
		m.mu.Lock()
		x := m.held[id]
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

// applyReports processes what workers have reported.
func (m *membership) applyReports() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, x := range m.held {
		if slices.Contains(m.drained, drainReport{x.w, x.drain}) {
			x.idle = true
		}
		if slices.Contains(m.exited, x.w) {
			delete(m.held, id)
		}
	}
	m.drained, m.exited = nil, nil
}

// add starts the worker of a lease.
func (m *membership) add(d *destination, l store.Lease) {
	w := m.newWorker(d, l)
	m.mu.Lock()
	m.held[l.ID] = &heldLease{w: w, lease: l}
	m.mu.Unlock()
	m.wg.Go(func() {
		w.run()
		postReport(m, &m.exited, w)
	})
}

// postReport appends a worker's report to one of the manager's lists.
func postReport[T any](m *membership, list *[]T, what T) {
	m.mu.Lock()
	*list = append(*list, what)
	m.mu.Unlock()
	m.waker.signal()
}

// of lists a destination's leases, largest first.
func (m *membership) of(d *destination) []*heldLease {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []*heldLease
	for _, x := range m.held {
		if x.w.dest == d {
			out = append(out, x)
		}
	}
	slices.SortFunc(out, func(a, b *heldLease) int {
		if n := b.lease.Lanes.Len() - a.lease.Lanes.Len(); n != 0 {
			return n
		}
		return int(a.lease.ID - b.lease.ID)
	})
	return out
}

// balance moves the relay toward its fair share of a destination's lanes.
func (m *membership) balance(ctx context.Context, h *leaseBalance) {
	if h.op != nil {
		m.proceed(ctx, h)
		return
	}
	held := m.of(h.d)
	if x := h.ambiguous; x != nil && slices.Contains(held, x) {
		if m.relay.now() >= h.acquireAt {
			h.ambiguous = nil
			m.begin(h, &leaseChange{of: []*heldLease{x}, keep: x.lease.Lanes, urgent: true}) // the response shows its lanes
		}
		return
	}
	if m.yield(h, held) {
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
		m.relay.storeErrors.end("acquire " + h.d.Name) // nothing needs to be acquired
	}
	if h.op == nil && len(held) > 1 && lanes <= share {
		m.merge(h, held)
	}
}

// yield begins to release a lease that has had an event for a rival for one Config.Grace, and
// reports whether it did.
func (m *membership) yield(h *leaseBalance, held []*heldLease) bool {
	present, now, grace := h.d.rivals.present(), m.relay.now(), m.relay.cfg.Grace
	h.yielded = h.yielded && present
	for _, x := range held {
		at := time.Duration(x.w.status.rivalEventAt.Load())
		switch {
		case at == 0:
		case !present:
			x.w.status.rivalEventAt.Store(0)
		case now >= at+grace && now >= h.shrinkAt:
			m.relay.log.rateLimited("yield "+h.d.Name, "giving up a lease, because another relay's match selects events that this one does not", "destination", h.d.Name)
			h.yielded = true
			m.begin(h, &leaseChange{of: []*heldLease{x}, urgent: true})
			return true
		}
	}
	return false
}

// postponeAcquire lets the rivals take a free lease first, if this relay has yielded one. The delay
// is random, so that such relays do not keep passing a lease among themselves in the same order.
func (m *membership) postponeAcquire(h *leaseBalance, delay time.Duration) {
	if h.yielded {
		h.acquireAt = m.relay.now() + m.relay.cfg.random.Jitter(delay)
	}
}

func (m *membership) acquire(ctx context.Context, h *leaseBalance, lanes int) {
	if m.relay.now() < h.acquireAt {
		return
	}
	m.postponeAcquire(h, m.relay.cfg.Grace*2/5)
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
		m.add(h.d, l)
	}
}

// awaitsSlowMessage reports whether the split of a lease should wait, because a drain could stop its other keys for long.
//
// Every call of a busy, slow receiver counts as slow, although each message ends soon. The accepted pause therefore
// grows with the time for which another relay has waited for its share: a call can have been silent for half of that.
func (m *membership) awaitsSlowMessage(h *leaseBalance, x *heldLease) bool {
	now := m.relay.now()
	silence := now - time.Duration(x.w.status.silentSince.Load())
	return x.w.status.slow.Load() && silence > (now-h.surplusAt)/2
}

// shrink begins to release lanes of the largest lease. It waits for slow messages for at most PublishTimeout.
func (m *membership) shrink(h *leaseBalance, held []*heldLease, surplus int) {
	now := m.relay.now()
	if h.surplusAt == 0 {
		h.surplusAt = now
	}
	if now < h.shrinkAt {
		return
	}
	x := held[0]
	urgent := now-h.surplusAt >= h.d.PublishTimeout
	if m.awaitsSlowMessage(h, x) && !urgent {
		return
	}
	m.begin(h, &leaseChange{of: []*heldLease{x}, keep: x.lease.Lanes.First(max(0, x.lease.Lanes.Len()-surplus)), urgent: urgent})
}

// merge begins to merge the two smallest leases, so that the table is not read once for each.
// They must reach the same position, so it waits until neither has a backlog. After a
// premature attempt it waits until both are idle, as they are where the store stops them.
func (m *membership) merge(h *leaseBalance, held []*heldLease) {
	if _, ok := m.sess.(store.Merger); !ok {
		return
	}
	a, b := held[len(held)-2], held[len(held)-1]
	if m.relay.now() < h.mergeAt && (h.mergeErrs > 0 || !(a.w.status.idle.Load() && b.w.status.idle.Load())) {
		return
	}
	for _, x := range []*heldLease{a, b} {
		if x.w.status.slow.Load() || x.w.status.backlog.Load() {
			return
		}
	}
	m.begin(h, &leaseChange{of: []*heldLease{a, b}})
}

// begin tells the workers of a change to drain.
func (m *membership) begin(h *leaseBalance, op *leaseChange) {
	h.op = op
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, x := range op.of {
		m.drains++
		x.drain, x.idle = m.drains, false
		x.w.mailbox.sendCommand(command{drain: x.drain})
	}
}

// mergePause is how long busy workers are not interrupted after a premature merge.
const mergePause = 10 * time.Second

// mergeTries limits the attempts at an ambiguous merge, which take about half a second.
const mergeTries = 5

// proceed applies a change once its workers have drained.
func (m *membership) proceed(ctx context.Context, h *leaseBalance) {
	op := h.op
	m.mu.Lock()
	gone, ready, slow := false, true, false
	for _, x := range op.of {
		gone = gone || m.held[x.lease.ID] != x
		ready = ready && x.idle
		slow = slow || x.w.status.slow.Load()
	}
	m.mu.Unlock()
	if len(op.of) == 1 {
		slow = m.awaitsSlowMessage(h, op.of[0])
	}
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

// resume lets a worker continue with a lease, or exit if the lease has no lanes.
func (m *membership) resume(x *heldLease, l store.Lease) {
	m.mu.Lock()
	x.drain, x.idle = 0, false
	if l.Lanes == 0 {
		delete(m.held, x.lease.ID)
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

func (m *membership) doShrink(ctx context.Context, h *leaseBalance, x *heldLease, keep store.LaneSet) {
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
		// Each attempt interrupts the worker, so back off.
		now, pause := m.relay.now(), m.relay.cfg.Grace/4
		h.ambiguous, h.acquireAt = x, now+doubled(pause, time.Minute, h.shrinkErrs)
		if h.shrinkErrs > 0 {
			h.shrinkAt = now + doubled(mergePause, time.Hour, h.shrinkErrs-1)
		}
		h.shrinkErrs++
		m.resume(x, x.lease)
	default:
		if keep != x.lease.Lanes { // otherwise it only resolved an ambiguous release
			h.shrinkErrs = 0
		}
		m.postponeAcquire(h, m.relay.cfg.Grace)
		m.resume(x, left)
	}
}

func (m *membership) doMerge(ctx context.Context, h *leaseBalance, a, b *heldLease) {
	rctx, cancel := context.WithTimeout(ctx, m.relay.cfg.LeaseTTL)
	defer cancel()
	var joined store.Lease
	var ok bool
	var err error
	// A merge can take effect although its response is lost. A relay that missed it
	// would hold lanes that it does not serve.
	for try := range mergeTries {
		if try > 0 {
			sleep(rctx, m.relay.cfg.random.Jitter(doubled(20*time.Millisecond, time.Second, try-1)))
		}
		joined, ok, err = m.sess.(store.Merger).Merge(rctx, a.lease, b.lease) //nolint:errcheck // merge has checked the interface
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
		if err != nil { // each attempt interrupts the workers, so back off
			h.mergeAt = m.relay.now() + doubled(mergePause, time.Hour, h.mergeErrs)
			h.mergeErrs++
		}
		for _, x := range []*heldLease{a, b} {
			x.w.status.reportIdle.Store(err == nil)
			m.resume(x, x.lease)
		}
	}
}

// unlessFenced returns nil for ErrFenced, which is a definite response, and otherwise err.
func unlessFenced(err error) error {
	if errors.Is(err, store.ErrFenced) {
		return nil
	}
	return err
}

// dropAll stops all workers, because their leases are lost.
func (m *membership) dropAll() {
	m.mu.Lock()
	for _, x := range m.held {
		if f := m.relay.cfg.Hooks.LeaseLost; f != nil {
			f(x.lease.Destination)
		}
		x.w.loseLease()
	}
	m.mu.Unlock()
	m.wg.Wait()
}
