package myorder

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

// Config has the optional settings of a Sequencer.
type Config struct {
	// Logger receives warnings. Default: none.
	Logger *slog.Logger
	// MaxGaps limits the number of open gaps, and with it the cost of a poll. Default: 250,000.
	MaxGaps int
	// Batch is the maximum number of IDs that one poll reads, unless there are many gaps. Default: 10,000.
	Batch int
}

// An order is what a Sequencer keeps when it replaces its connection.
type order struct {
	cfg   Config
	every intervals
	view  atomic.Pointer[View]
	// stalled is the time since which the gap limit has kept rows from getting a position.
	stalled time.Time
	swept   time.Time
	// term is the one in which view was read.
	term *dbserver.Term
}

func (o *order) current() View { return *o.view.Load() }

// A Sequencer assigns positions to committed events. Any number of processes can run one on the same
// outbox. Its methods can be called from any goroutine.
type Sequencer struct {
	order
	db *sqldb.DB

	turn   chan struct{} // holds a value while a call uses the fields below
	conn   *connection
	keeps  bool // conn is dedicated, and stays open between calls
	closed bool
}

// New returns a Sequencer, which keeps one connection of db from its first call other than Check until Close.
// The connections must be set up like those of mystore.OpenDB. If db has a Pipeline, every write takes
// one round trip.
func New(db *sqldb.DB, cfg Config) *Sequencer {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.MaxGaps, cfg.Batch = cmp.Or(cfg.MaxGaps, 250_000), cmp.Or(cfg.Batch, 10000)
	s := &Sequencer{order: order{cfg: cfg, every: defaultIntervals, swept: time.Now()}, db: db, turn: make(chan struct{}, 1)}
	s.view.Store(&View{})
	return s
}

// View returns the latest View that s has read or written. It is empty before the first poll.
func (s *Sequencer) View() View { return s.current() }

// End returns the End of the latest View.
func (s *Sequencer) End() int64 { return s.view.Load().End }

// Progress is the result of a poll.
type Progress struct {
	// End is the last position that has been assigned.
	End int64
	// More reports that committed events still await a position, so the next poll should follow soon.
	More bool
	// Pause is the minimum time until the next poll. It is 0 unless many gaps make polls expensive.
	Pause time.Duration
}

// Poll assigns positions to one batch of committed events. It also runs Check, Retire and Sweep when
// they are due, so a relay needs to call nothing else. At a new hole in the IDs it waits for the next
// poll, by which time most transactions have committed.
func (s *Sequencer) Poll(ctx context.Context) (Progress, error) { return s.PollWith(ctx, nil) }

// PollWith is Poll with a Prefetch, which may be nil.
func (s *Sequencer) PollWith(ctx context.Context, prefetch Prefetch) (p Progress, err error) {
	err = s.use(ctx, func(c *connection, t *sqldb.Tx) (err error) {
		if p, err = c.step(t, c.seen, prefetch); err != nil {
			return err
		}
		resumed, err := c.upkeep(t)
		if resumed {
			p = Progress{More: true}
		}
		return err
	})
	p.End = s.End()
	return p, err
}

// Advance assigns a position to every event that was committed before the call, unless the gaps are
// at their limit, and returns the last position. Like Poll, it runs the periodic work.
func (s *Sequencer) Advance(ctx context.Context) (end int64, err error) {
	for goal, more := int64(-1), true; more && err == nil; {
		err = s.use(ctx, func(c *connection, t *sqldb.Tx) error {
			p, err := c.step(t, math.MaxInt64, nil)
			if more = p.More; err != nil {
				return err
			}
			if goal >= 0 { // a higher ID than the goal was read in a later snapshot
				more = more && c.current().top.id <= goal
			} else if more {
				if err := t.Row([]any{&goal}, `select coalesce(max(id), 0) from outbox_events`); err != nil {
					return err
				}
			}
			if !c.stalled.IsZero() {
				c.retired = time.Time{}
			}
			resumed, err := c.upkeep(t)
			more = more || resumed
			return err
		})
	}
	return s.End(), err
}

// Check returns an error if no event can get a position: the server is read-only or one of several
// primaries, or row IDs have gone backward. In the last case it halts the order; see ErrHalted.
func (s *Sequencer) Check(ctx context.Context) error { return s.run(ctx, false, (*connection).check) }

// Retire closes the gaps that are certain to stay empty. Inspect reports if it lacks the means.
func (s *Sequencer) Retire(ctx context.Context) error { return s.use(ctx, (*connection).retire) }

// Sweep examines a bounded number of rows for IDs that were inserted behind the position. It logs
// them and records them for Inspect and Rebase.
func (s *Sequencer) Sweep(ctx context.Context) error { return s.use(ctx, (*connection).sweep) }

// Close releases the connection.
func (s *Sequencer) Close() {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	s.closed = true
	s.disconnect()
}

func (s *Sequencer) use(ctx context.Context, f func(*connection, *sqldb.Tx) error) error {
	return s.run(ctx, true, f)
}

// run runs f on the connection of s, one call at a time. Until a call has keep, as in a store that only
// inspects or cleans, each call borrows a connection of the pool.
func (s *Sequencer) run(ctx context.Context, keep bool, f func(*connection, *sqldb.Tx) error) (err error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.closed {
		return errors.New("the sequencer is closed")
	}
	if s.conn != nil && !sqldb.Reusable(ctx, s.conn.conn) {
		s.disconnect()
	}
	if s.keeps = s.keeps || keep; s.conn == nil {
		err = s.connect(ctx)
	}
	if err == nil {
		err = f(s.conn, s.db.On(ctx, s.conn.conn))
	}
	if err != nil {
		s.disconnect()
	} else if !s.keeps {
		err, s.conn = s.conn.conn.Close(), nil
	}
	if errors.Is(err, errReconnect) {
		return nil
	}
	return s.db.Explain(err)
}

func (s *Sequencer) connect(ctx context.Context) error {
	if s.keeps {
		ctx = connpool.As(ctx, connpool.Dedicated)
	}
	conn, err := s.db.Pool.Conn(ctx)
	if err != nil {
		return err
	}
	s.conn = &connection{order: &s.order, conn: conn}
	t := s.db.On(ctx, conn)
	if s.keeps {
		// After a conflict, outbox_stream can stay locked until the rollback arrives. If this process is
		// suspended or cut off at that moment, the timeout frees the row for the other relays.
		if err := t.Control(`set session wait_timeout = 20`); err != nil {
			return err
		}
	}
	return s.conn.start(t)
}

func (s *Sequencer) disconnect() {
	if s.conn != nil {
		sqldb.DiscardConn(s.conn.conn)
		s.conn = nil
	}
}
