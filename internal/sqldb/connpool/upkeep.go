package connpool

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	sweepInterval = 15 * time.Second
	// A connection beyond the resident ones is closed if it was used less than both of these between two sweeps.
	minUses = 100
	minBusy = time.Second
	// keepAlive is the idle time after which a sweep pings a resident connection. MySQL closes any
	// connection after AbandonedAfter, because it has no limit for transactions alone.
	keepAlive   = AbandonedAfter / 3
	pingTimeout = 5 * time.Second
)

// scheduleSweep arranges the next call of sweep while the pool has a connection. The caller holds mu.
func (p *Pool) scheduleSweep() {
	if !p.sweeping && len(p.slots) > 0 {
		p.sweeping = true
		time.AfterFunc(sweepInterval, p.sweep)
	}
}

// sweep closes the connections that the load no longer needs, and keeps the others open.
func (p *Pool) sweep() {
	p.mu.Lock()
	var surplus, quiet []*slot
	now := time.Now()
	for i, s := range slices.Backward(p.slots) {
		// The oldest connection with each key gets most of the work.
		spare := s.uses == 0 || slices.ContainsFunc(p.slots[:i], func(older *slot) bool { return older.key == s.key })
		switch {
		case s.inUse:
		case spare && s.uses < minUses && s.busy < minBusy && len(p.slots)-len(surplus) > p.size.Resident:
			surplus = append(surplus, s)
		case now.Sub(s.since) >= keepAlive:
			quiet = append(quiet, s)
		}
		s.uses, s.busy = 0, 0
	}
	for _, s := range slices.Concat(surplus, quiet) {
		p.occupy(s, Renewal, now) // the only class that does not reduce the capacity
	}
	p.sweeping = false
	p.scheduleSweep()
	p.mu.Unlock()

	for _, s := range surplus {
		p.release(s, false)
	}
	ctx, cancel := context.WithTimeout(context.Background(), ctxtime.Limit(pingTimeout))
	defer cancel()
	for _, s := range quiet {
		p.release(s, s.conn.Ping(ctx) == nil)
	}
}

// reset closes the idle connections now, and the others when they are released.
func (p *Pool) reset() {
	p.mu.Lock()
	var idle []*slot
	for _, s := range p.slots {
		if s.obsolete = true; !s.inUse {
			p.occupy(s, Renewal, time.Now())
			idle = append(idle, s)
		}
	}
	p.mu.Unlock()
	for _, s := range idle {
		p.release(s, false)
	}
}

// doubtIdle has the idle connections pinged before their next use, because one fault often breaks all.
func (p *Pool) doubtIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.slots {
		if !s.inUse {
			s.doubtful = true
		}
	}
}
