package connpool

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
)

// ErrBusy reports that a context ended while its caller was waiting for a connection.
var ErrBusy = errors.New("all database connections of this process are in use")

func busyError(cause error) error {
	if errors.Is(cause, context.Canceled) {
		return cause
	}
	return outrider.WithHint(fmt.Errorf("%w: %w", ErrBusy, cause),
		"run outrider status to find a lock or a limit of the server; if there is none, raise max_conns")
}

var errClosed = errors.New("the connection pool is closed")

// A Session describes the state that a Client needs in a connection.
type Session struct {
	// Key is equal for the sessions between which a connection changes without a statement.
	Key string
	// Prepare is called before each use. If it fails, the connection remains in the pool while it is valid.
	Prepare func(context.Context, Conn, Class) error
}

// A Client is one component's access to a Pool. It is safe for concurrent use.
type Client struct {
	pool    *Pool
	class   Class
	session Session
	closed  atomic.Bool
}

// Client returns a Client whose calls have a class, unless their context has another; see As.
func (p *Pool) Client(class Class, session Session) *Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clients++
	return &Client{pool: p, class: class, session: session}
}

// Close ends the use of the pool. Existing leases remain valid.
func (c *Client) Close() {
	if c.closed.Swap(true) {
		return
	}
	p := c.pool
	p.mu.Lock()
	p.clients--
	last := p.clients == 0
	for _, s := range p.slots {
		if last && s.cancelLogin != nil {
			s.cancelLogin(context.Canceled)
		}
	}
	p.mu.Unlock()
	if last {
		p.reset()
	}
}

// Reset replaces all connections of the pool, each when it is idle.
func (c *Client) Reset() { c.pool.reset() }

// Capacity returns the number of connections that deliveries can use at once. It is below Size.Limit
// while the server refuses further ones.
func (c *Client) Capacity() int {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	return c.pool.capacity(time.Now())
}

// Refusal returns the last login that the server has refused because it was full.
func (c *Client) Refusal() Refusal {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	return c.pool.refusal
}

// A Lease is the use of one connection.
type Lease struct {
	Conn Conn

	pool  *Pool
	slot  *slot // nil for a dedicated connection
	ended bool
}

// Release returns the connection to its pool. Further calls have no effect.
func (l *Lease) Release() { l.end(true) }

func (l *Lease) end(reuse bool) {
	if l.ended {
		return
	}
	if l.ended = true; l.slot == nil {
		_ = l.Conn.Close() // its user has had the result of every statement
		return
	}
	if reuse = reuse && l.Conn.IsValid(); !reuse {
		l.pool.doubtIdle()
	}
	l.pool.release(l.slot, reuse)
}

// Acquire waits for a connection, and prepares its session.
func (c *Client) Acquire(ctx context.Context) (*Lease, error) {
	class := ClassOf(ctx, c.class)
	if class == Renewal && c.class == Tasks {
		class = taskRenewal
	}
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if c.closed.Load() {
			return nil, errClosed
		}
		borrow := c.pool.borrow
		if class == Dedicated {
			borrow = c.pool.dedicate
		}
		l, reused, err := borrow(ctx, class, c.session.Key)
		if err != nil {
			return nil, err
		}
		if err = c.session.Prepare(ctx, l.Conn, class); err == nil {
			return l, nil
		}
		broken := !l.Conn.IsValid()
		if l.Release(); !reused || !broken {
			return nil, err
		}
	}
}

// borrow returns a connection of the pool. reused is false for a new one.
func (p *Pool) borrow(ctx context.Context, class Class, key string) (l *Lease, reused bool, _ error) {
	for ctx.Err() == nil {
		s, err := p.reserve(ctx, class, key)
		if err != nil {
			return nil, false, err
		}
		if opening := s; s.conn == nil {
			switch s, err = p.connect(ctx, opening); {
			case errors.Is(err, errRefused):
				if class == Dedicated {
					class = Renewal
				}
				continue
			case err != nil:
				return nil, false, err
			case s == opening:
				return &Lease{Conn: s.conn, pool: p, slot: s}, false, nil
			}
		}
		if s.conn.ResetSession(ctx) == nil && (!s.doubtful || s.conn.Ping(ctx) == nil) {
			s.doubtful = false
			return &Lease{Conn: s.conn, pool: p, slot: s}, true, nil
		}
		p.release(s, false)
	}
	return nil, false, ctx.Err()
}

// dedicate borrows a connection and removes it from the pool. It is a new one, unless the server is full.
func (p *Pool) dedicate(ctx context.Context, class Class, key string) (l *Lease, reused bool, _ error) {
	l, reused, err := p.borrow(ctx, class, key)
	if err != nil {
		return nil, false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.slot.class != Dedicated { // its login was refused
		p.refusal.Open = max(1, p.countOpen()-1)
	}
	p.remove(l.slot)
	return &Lease{Conn: l.Conn}, reused, nil
}
