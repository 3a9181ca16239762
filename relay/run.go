package relay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/store"
)

// join registers with the store.
func (r *Relay) join(ctx context.Context, again bool) (store.Session, error) {
	p := store.JoinParams{Relay: r.cfg.Name, Again: again, TTL: r.cfg.LeaseTTL, Grace: r.cfg.Grace}
	for _, d := range r.cfg.Destinations {
		p.Destinations = append(p.Destinations, store.Destination{Name: d.Name, FromNow: d.FromNow, Match: d.sharedMatch()})
	}
	return r.cfg.Store.Join(ctx, p)
}

// run is Run.
func (r *Relay) run(ctx context.Context) error { //nolint:contextcheck // it means kctx: leases are renewed during the soft stop
	r.silence = idle.From(ctx)
	r.follows[store.Fresh], r.follows[store.Due] = idle.For(ctx, idle.SafetyPoll), idle.For(ctx, idle.DuePoll)
	r.fixedSafetyPoll = idle.IsFixed(ctx, idle.SafetyPoll) || r.cfg.SafetyPoll != defaultSafetyPoll
	began := r.now()
	sess, err := r.join(ctx, false)
	if ctx.Err() != nil && sess == nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("relay: cannot register with the store: %w", err)
	}
	r.renewer.took.Store(int64(r.now() - began))
	r.renewer.joined.Store(true)
	defer r.renewer.joined.Store(false)
	// The background tasks end with ctx.
	var background sync.WaitGroup
	background.Go(func() { r.watch(ctx) })
	background.Go(func() { r.maintainLoop(ctx) })
	background.Go(func() { r.warnOfBlockedKeys(ctx) })
	background.Go(func() { r.failureLog.run(ctx) })
	background.Go(func() { r.logCauses(ctx) })
	defer r.failureLog.summarize()
	for sess != nil {
		m := newMembership(r, sess)
		kctx, stop := context.WithCancel(context.Background())
		var kept sync.WaitGroup
		kept.Go(func() { m.renew(kctx) })
		sctx, unsweep := context.WithCancel(ctx)
		kept.Go(func() { m.sweep(sctx) })
		if m.previewer != nil {
			kept.Go(func() { m.previewer.run(sctx) })
		}
		next := m.serve(ctx)
		unsweep()
		if next == nil {
			err = m.leave(r.softTimeout(ctx)) //nolint:contextcheck // ctx can have ended
		}
		stop()
		kept.Wait()
		select {
		case late := <-m.next:
			r.abandon(late) //nolint:contextcheck // ctx may have ended
		default:
		}
		if next != nil {
			r.abandon(sess) //nolint:contextcheck // ctx may have ended
		}
		if sess = next; sess == nil && ctx.Err() == nil {
			sess, err = r.awaitResumption(ctx, err), nil
		}
	}
	background.Wait()
	if !within(r.cfg.SettleTimeout/5, r.storeCalls.Wait) {
		err = errors.Join(err, errors.New("relay: store calls were still running at shutdown"))
	}
	return err
}

// within reports whether f returns in time.
func within(d time.Duration, f func()) bool {
	done := make(chan struct{})
	go func() {
		f()
		close(done)
	}()
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-done:
		return true
	case <-t.C:
		return false
	}
}

// abandon closes a session that is no longer used, if possible.
func (r *Relay) abandon(sess store.Session) {
	ctx, cancel := context.WithTimeout(context.Background(), ctxtime.Limit(r.cfg.Grace))
	defer cancel()
	_ = sess.Leave(ctx)
}

// leave performs the graceful shutdown. The workers drain. After softTimeout, their
// sink calls are canceled, and later abandoned. It uses its own contexts, because the context
// of Run has ended.
func (m *membership) leave(softTimeout time.Duration) error {
	r := m.relay
	soft := time.NewTimer(max(0, softTimeout))
	defer soft.Stop()
	all := m.commandAll(command{leave: true, lastRead: min(softTimeout/4, maxLastRead)})
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	drained := m.await(ctx, all, soft.C, r.cut)
	deadline := time.Now().Add(r.cfg.SettleTimeout)
	if !drained {
		// The parts of SettleTimeout: for calls to return, for commits, and
		// the rest for releasing the leases.
		part := r.cfg.SettleTimeout * 2 / 5
		m.commandAll(command{cancel: true})
		over := m.await(ctx, all, time.After(part), nil)
		if !over {
			m.commandAll(command{abandon: true})
			over = m.await(ctx, all, time.After(part), nil)
		}
		if !over {
			for _, w := range all {
				w.stop()
			}
			m.wg.Wait()
		}
	}
	return m.releaseAll(all, time.Until(deadline))
}

// commandAll sends a command to all workers and returns them.
func (m *membership) commandAll(o command) []*worker {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []*worker
	for _, x := range m.held {
		all = append(all, x.w)
		x.w.mailbox.sendCommand(o)
	}
	return all
}

// await reports whether all workers exit before at, stop or the end of ctx.
func (m *membership) await(ctx context.Context, all []*worker, at <-chan time.Time, stop <-chan struct{}) bool {
	for _, w := range all {
		select {
		case <-w.done:
		case <-at:
			return false
		case <-stop:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// releaseAll releases the leases and deregisters from the store, in the remainder of SettleTimeout.
func (m *membership) releaseAll(all []*worker, remainder time.Duration) error {
	r := m.relay
	m.releasing.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), max(remainder, r.cfg.SettleTimeout/5, 10*time.Millisecond))
	defer cancel()
	var errs []error
	for _, w := range all {
		if w.unsettled > 0 {
			errs = append(errs, fmt.Errorf("relay: %d events for destination %s were unsettled at shutdown and will be sent again", w.unsettled, w.dest.Name))
		}
		if w.status.leaseLost.Load() {
			continue
		}
		if _, err := m.sess.Release(ctx, w.lease, 0); unlessFenced(err) != nil {
			errs = append(errs, fmt.Errorf("relay: cannot release a lease: %w", err))
		}
	}
	deadline, _ := ctx.Deadline()
	m.stopRenewing(time.Until(deadline) / 2)
	if err := m.sess.Leave(ctx); err != nil {
		errs = append(errs, fmt.Errorf("relay: cannot deregister from the store: %w", err))
	}
	for _, d := range r.dests {
		if n := d.publishing.Load(); n > 0 {
			errs = append(errs, fmt.Errorf("relay: %d Publish calls for destination %s were still running at shutdown", n, d.Name))
		}
	}
	return errors.Join(errs...)
}

// watch wakes the workers for new events, if the store can announce them.
func (r *Relay) watch(ctx context.Context) {
	w, ok := r.cfg.Store.(store.Watcher)
	if !ok {
		return
	}
	for try := 0; ctx.Err() == nil; try++ {
		from := r.now()
		err := w.Watch(ctx, func() {
			r.silence.End() // also in a relay that has no lease
			r.wake("watch")
		})
		if ctx.Err() != nil {
			return
		}
		if r.now()-from > time.Minute {
			try = 0
		}
		r.storeError("", "watch", err)
		sleep(ctx, r.cfg.random.Jitter(doubled(100*time.Millisecond, 10*time.Second, try)))
		r.storeError("", "watch", nil)
	}
}

// maintainLoop runs the store's maintenance periodically.
func (r *Relay) maintainLoop(ctx context.Context) {
	w, ok := r.cfg.Store.(store.Maintainer)
	if !ok {
		return
	}
	logged := false
	for ctx.Err() == nil {
		err := w.Maintain(connpool.As(ctx, connpool.Background))
		if ctx.Err() != nil {
			return
		}
		r.mu.Lock()
		was := r.maintain
		r.maintain = err
		r.mu.Unlock()
		switch {
		case err != nil && (was == nil || was.Error() != err.Error()) && !r.storeErrors.logged(err):
			logged = true
			r.log.Warn("store maintenance reported a problem", "error", err, "hint", hint(err))
		case err == nil && logged:
			logged = false
			r.log.Info("store maintenance recovered")
		}
		sleep(ctx, r.cfg.MaintainEvery)
	}
}

// sweep has the store check for missed events periodically.
func (m *membership) sweep(ctx context.Context) {
	r := m.relay
	w, ok := m.sess.(store.Sweeper)
	if !ok || r.cfg.SweepEvery < 0 {
		return
	}
	for sleep(ctx, r.cfg.SweepEvery); ctx.Err() == nil; sleep(ctx, r.cfg.SweepEvery) {
		s, err := w.Sweep(ctx)
		if ctx.Err() != nil {
			return
		}
		r.storeError("", "sweep", err)
		if err != nil {
			continue
		}
		if r.cfg.Hooks.Swept != nil {
			r.cfg.Hooks.Swept(s.Found)
		}
		if s.Found > 0 {
			r.log.Error("events were missed and will not be delivered", "found", s.Found, "rows", s.Rows,
				"hint", "check whether the rows were inserted with an explicit row ID or transaction ID, as copied rows are; to deliver them, insert them again without those columns")
		}
	}
}

// sleep waits, unless ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
