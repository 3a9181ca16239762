package connpool

import (
	"context"
	"errors"
	"time"
)

// errRefused reports that the server is full, and that the caller can use another connection of the pool.
var errRefused = errors.New("the server refuses further connections")

// connect starts the login of a new slot. It returns that slot, or another one that becomes idle first,
// because a pooler can queue a login for minutes. The login then continues on behalf of the pool.
func (p *Pool) connect(ctx context.Context, s *slot) (*slot, error) {
	detached := context.WithoutCancel(ctx)
	end, cancel := context.WithCancelCause(detached)
	defer context.AfterFunc(ctx, func() { cancel(ctx.Err()) })()
	r := &request{class: s.class, key: s.key, opening: s, granted: make(chan *slot, 1)}
	p.mu.Lock()
	s.cancelLogin = cancel
	p.enqueue(r)
	p.mu.Unlock()
	go p.login(loginContext{detached, end}, r) //nolint:contextcheck // both are derived from ctx
	return p.await(detached, r)                // if ctx ends, the login's error names the server
}

// loginContext ends with the cause of end as its error, so that a driver reports a caller's timeout as one.
type loginContext struct {
	context.Context
	end context.Context
}

func (c loginContext) Done() <-chan struct{} { return c.end.Done() }
func (c loginContext) Err() error            { return context.Cause(c.end) }

// login opens the connection of r.opening, or frees that slot. r gets the result if it is still waiting.
func (p *Pool) login(ctx context.Context, r *request) {
	s, began := r.opening, time.Now()
	conn, err := p.server.Connect(ctx)
	full := err != nil && ctx.Err() == nil && (p.server.IsFull(err) || p.server.Tracker().WasQueued(err))

	p.mu.Lock()
	waiting := p.dequeue(r)
	if err == nil {
		s.conn = conn
		p.reviseRefusal(began)
	} else {
		// The pool must keep a connection, also if a dedicated caller takes one.
		if others := len(p.slots) - 1; full && (others > 1 || others == 1 && s.class != Dedicated) {
			p.refusal = Refusal{time.Now(), max(1, p.countOpen()), err.Error(), p.server.Tracker().Term()}
			err = errRefused
		}
		p.remove(s)
	}
	fits := len(p.slots) <= p.size.Limit+1 // a dedicated login begins without regard to the limit
	p.mu.Unlock()

	if waiting {
		r.err = err
		r.granted <- s
	} else if err == nil {
		p.release(s, fits)
	}
}

// reviseRefusal accounts for a successful login. The caller holds mu.
func (p *Pool) reviseRefusal(began time.Time) {
	switch open := p.countOpen(); {
	case p.refusal.term.Ended(), open > p.refusal.Open && began.After(p.refusal.At):
		p.refusal = Refusal{}
	case open > p.refusal.Open:
		p.refusal.Open = open
	}
}

// substitute returns an idle slot for a request whose login is still running, or nil. The caller holds mu.
func (p *Pool) substitute(r *request, now time.Time) *slot {
	if r.class == Dedicated && (!r.impatient || p.countOpen() < 2) {
		return nil
	}
	s := p.idleWith(r.key)
	if s == nil && r.impatient {
		s = p.longestIdle()
	}
	if s != nil {
		p.inUse[r.class]--
		p.occupy(r.opening, Renewal, now) // so that the login does not reduce the capacity
	}
	return s
}

// countOpen returns the number of slots that have a connection and stay in the pool. The caller holds mu.
func (p *Pool) countOpen() (n int) {
	for _, s := range p.slots {
		if s.conn != nil && !(s.inUse && s.class == Dedicated) {
			n++
		}
	}
	return n
}
