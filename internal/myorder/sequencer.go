package myorder

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Config has the optional settings of a Sequencer.
type Config struct {
	// Logger receives warnings. Default: none.
	Logger *slog.Logger
	// MaxGaps limits the number of open gaps, and with it the cost of a poll. Default: 4096.
	MaxGaps int
	// Batch is the maximum number of IDs that one poll reads. Default: 10,000.
	Batch int
}

// A Sequencer assigns positions to committed events. Any number of processes can run one on the same
// outbox. Its methods can be called from any goroutine.
type Sequencer struct {
	db   *sqldb.DB
	cfg  Config
	view atomic.Pointer[View]

	turn   chan struct{} // holds a value while a call uses the fields below
	conn   *sql.Conn     // see Sequencer.use
	closed bool
	seen   int64 // the highest ID of the previous poll
}

// New returns a Sequencer, which keeps one connection of db from its first use until Close. The
// connections must be set up like those of mystore.OpenDB. If db has a Pipeline, every write takes
// one round trip.
func New(db *sqldb.DB, cfg Config) *Sequencer {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.MaxGaps, cfg.Batch = cmp.Or(cfg.MaxGaps, 4096), cmp.Or(cfg.Batch, 10000)
	s := &Sequencer{db: db, cfg: cfg, turn: make(chan struct{}, 1)}
	s.view.Store(&View{})
	return s
}

// View returns the latest View that s has read or written. It is empty before the first poll.
func (s *Sequencer) View() View { return *s.view.Load() }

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
func (s *Sequencer) Poll(ctx context.Context) (p Progress, err error) {
	err = s.use(ctx, func(t *sqldb.Tx) error {
		p, err = s.step(t, s.seen)
		return err
	})
	p.End = s.End()
	return p, err
}

// Advance assigns a position to every event that was committed before the call, unless the gaps are
// at their limit, and returns the last position.
func (s *Sequencer) Advance(ctx context.Context) (end int64, err error) {
	for goal, more := int64(-1), true; more && err == nil; {
		err = s.use(ctx, func(t *sqldb.Tx) error {
			p, err := s.step(t, math.MaxInt64)
			if more = p.More; err != nil || !more {
				return err
			}
			if goal < 0 {
				return t.Row([]any{&goal}, `select coalesce(max(id), 0) from outbox_events`)
			}
			more = s.View().top.id <= goal // a higher ID was read in a later snapshot
			return nil
		})
	}
	return s.End(), err
}

// Close releases the connection.
func (s *Sequencer) Close() {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	s.closed = true
	s.disconnect()
}

// use runs f on the connection of s. All that s knows about running statements holds for one run of
// one server, so it keeps a connection, and starts again when that connection fails.
func (s *Sequencer) use(ctx context.Context, f func(*sqldb.Tx) error) (err error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.closed {
		return errors.New("the sequencer is closed")
	}
	if s.conn == nil {
		err = s.connect(ctx)
	}
	if err == nil {
		err = f(s.db.On(ctx, s.conn))
	}
	if err != nil {
		s.disconnect()
	}
	return s.db.Explain(err)
}

func (s *Sequencer) connect(ctx context.Context) (err error) {
	if s.conn, err = s.db.Pool.Conn(ctx); err != nil {
		return err
	}
	return s.reload(s.db.On(ctx, s.conn), 0)
}

func (s *Sequencer) disconnect() {
	if s.conn != nil {
		sqldb.DiscardConn(s.conn)
	}
	s.conn, s.seen = nil, 0
}

// reload reads the stored order, of which no gap is below the ID from.
func (s *Sequencer) reload(t *sqldb.Tx, from int64) error {
	v, err := load(t, from)
	if err != nil {
		return err
	}
	if !v.stored { // after migrate truncate
		if _, err := t.Exec(`insert ignore into outbox_stream (singleton, epoch, token) values (1, ?, ?)`, rand.Int64(), rand.Int64()); err != nil {
			return err
		}
	}
	if !v.stored || from > 0 && v.epoch != s.View().epoch {
		if v, err = Load(t); err != nil {
			return err
		}
	}
	s.view.Store(&v)
	return nil
}

// step reads one batch and records its positions.
func (s *Sequencer) step(t *sqldb.Tx, patience int64) (p Progress, err error) {
	v := s.View()
	found, err := s.read(t, v)
	if err != nil {
		return p, err
	}
	p.More = found.full
	if !found.stored || found.token != v.token {
		if err := s.reload(t, v.Complete()); err != nil {
			return p, err
		}
		if s.View().epoch != v.epoch {
			return Progress{More: true}, nil
		}
		v = s.View() // its pending IDs are a subset of those that were read
	}
	rows := slices.DeleteFunc(found.rows, func(r row) bool { return !v.Pending(r.id) })
	if len(rows) == 0 {
		return p, nil
	}
	s.seen = rows[len(rows)-1].id
	c := newChange(v)
	why := c.sequence(rows, patience, s.cfg.MaxGaps)
	p.More = p.More && why != atGapLimit || why == atYoungHole || why == atFullSlot
	switch {
	case c.to.End != v.End:
		if err = s.commit(t, c); errors.Is(err, errConflict) {
			return Progress{More: true}, nil
		}
		p.More = p.More || why == atMaxID
	case why == atMaxID:
		err = outrider.WithHint(fmt.Errorf("outbox_events has the row ID %d; the stream layout supports IDs up to %d", s.seen, int64(MaxID)),
			"leave the id column to the database: delete the rows above the limit, run ALTER TABLE outbox_events AUTO_INCREMENT = 1, and insert them again without an ID")
	}
	return p, err
}

// A snapshot is the result of the poll statement.
type snapshot struct {
	stored bool
	token  int64
	rows   []row // in ID order
	full   bool  // the limit was reached
}

// createdAt is the creation time of an event in microseconds.
const createdAt = `cast(unix_timestamp(created_at) * 1000000 as signed)`

// read reads the gaps and the new rows in one statement, and so in one snapshot. Otherwise an event
// could get its position before an earlier event of its key.
func (s *Sequencer) read(t *sqldb.Tx, v View) (found snapshot, err error) {
	err = t.Rows(func(rows *sql.Rows) error {
		var r row
		var isToken bool
		if err := rows.Scan(&r.id, &r.at, &isToken); err != nil {
			return err
		}
		if isToken {
			found.stored, found.token = true, r.at
		} else {
			found.rows = append(found.rows, r)
		}
		return nil
	}, fmt.Sprintf(`select 0, token, 1 from outbox_stream where singleton = 1 union all
		(select id, %s, 0 from outbox_events force index (primary) where %s order by id limit %d)`,
		createdAt, v.PendingSQL("id"), s.cfg.Batch))
	slices.SortFunc(found.rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	found.full = len(found.rows) == s.cfg.Batch
	return found, err
}

// commit records a change. After an error its result is unknown, and the next use reloads the order.
func (s *Sequencer) commit(t *sqldb.Tx, c *change) (err error) {
	if c.single() {
		err = c.write(t)
	} else if batch := s.db.Record(t.Ctx, c.write); batch != nil {
		if err = batch.SendOn(t.Ctx, s.conn); err != nil && strings.Contains(err.Error(), errAssertion) {
			err = errConflict
		}
	} else {
		err = s.transact(t.Ctx, nil, c.write)
	}
	if err == nil {
		s.view.Store(&c.to)
	}
	return err
}

// errAssertion begins the error with which a sqldb.Batch reports a failed expectation.
const errAssertion = "Error 1242"

func (s *Sequencer) transact(ctx context.Context, options *sql.TxOptions, f func(*sqldb.Tx) error) error {
	tx, err := s.conn.BeginTx(ctx, options)
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after the commit
	if err := f(s.db.On(ctx, tx)); err != nil {
		return err
	}
	return tx.Commit()
}
