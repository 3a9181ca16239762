package myorder

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A connection advances the order on one database connection. What it knows about running
// statements holds for one run of one server, so it is discarded after any error.
type connection struct {
	*order
	conn    *sql.Conn
	server  server
	barrier barrier
	// seen is the highest ID of the previous poll.
	seen int64
	// probed is the ID after which the next attempt to close gaps begins.
	probed int64
	// warning is the last value of outbox_stream.warning that this connection read or wrote.
	warning                    string
	checked, observed, retired time.Time
}

// start verifies the server, and compares the stored order with the one that this process knew.
func (c *connection) start(t *sqldb.Tx) error {
	if err := c.checkServer(t); err != nil {
		return err
	}
	if term := t.DB.Server.Term(); term != c.term { // if the connection is of an earlier term, it is closed
		if err := c.changeServer(t); err != nil {
			return err
		}
		c.term = term
	}
	known := c.current()
	stored, err := c.load(t, 0)
	if err != nil {
		return err
	}
	if stored.Halted == "" && stored.epoch == known.epoch && stored.token != known.token {
		// Another relay may have advanced a rewound order beyond the version that was known.
		if err := c.checkIDs(t, known); err != nil {
			return err
		}
	}
	c.warning = stored.warning
	if err := c.adopt(stored); err != nil {
		return err
	}
	return c.checkIDs(t, stored)
}

// changeServer replaces the view with the order of a new server. If that server has lost commits, its
// events, order and leases still agree with each other, so no event is skipped. But it uses row IDs
// again, and consumers would discard the events whose IDs derive from them. Only then does the order halt.
func (c *connection) changeServer(t *sqldb.Tx) error {
	known := c.current()
	stored, err := Load(t)
	if err != nil {
		return err
	}
	if known.Halted == "" && stored.epoch == known.epoch && stored.token != known.token {
		if err := c.checkLostEvents(t, known); err != nil {
			return err
		}
	}
	c.view.Store(&stored)
	return nil
}

func (c *connection) checkLostEvents(t *sqldb.Tx, known View) error {
	evidence, err := known.reuse(t)
	if evidence == "" {
		return err
	}
	var derivesIDs bool
	if err := t.Row([]any{&derivesIDs}, sqldb.MySQLLacksDefault("outbox_events", "event_id")); err != nil {
		return err
	}
	if derivesIDs {
		return halt(t, known.epoch, "the database has lost commits: "+evidence, known.High)
	}
	c.cfg.Logger.WarnContext(t.Ctx, "the new database server lacks events that may have been delivered; delivery continues",
		"evidence", evidence, "hint", "reconcile with the consumers by event ID")
	return nil
}

func (c *connection) checkServer(t *sqldb.Tx) (err error) {
	if c.server, err = readServer(t); err != nil {
		return err
	}
	c.checked = time.Now()
	if c.server.readOnly {
		return errReadOnly
	}
	return c.server.checkTopology()
}

// checkIDs halts the order if IDs have gone backward since v.
func (c *connection) checkIDs(t *sqldb.Tx, v View) error {
	reason, err := v.reuse(t)
	if reason == "" {
		return err
	}
	return errors.Join(haltError(reason), halt(t, v.epoch, reason, v.High))
}

func (c *connection) check(t *sqldb.Tx) error {
	if err := c.checkServer(t); err != nil {
		return err
	}
	if err := c.reload(t); err != nil {
		return err
	}
	c.barrier.passed = min(c.barrier.passed, c.current().top.id) // checkIDs covers no higher ID
	return c.checkIDs(t, c.current())
}

// load reads the stored order, of which no gap is below the ID from.
func (c *connection) load(t *sqldb.Tx, from int64) (View, error) {
	known := c.current()
	v, err := load(t, from)
	if err == nil && !v.stored { // after migrate truncate
		_, err = t.Exec(`insert ignore into outbox_stream (singleton, epoch, token) values (1, ?, ?)`, rand.Int64(), rand.Int64())
	}
	if err == nil && (!v.stored || from > 0 && v.epoch != known.epoch) {
		v, err = Load(t)
	}
	if err != nil || !known.rewound(v) {
		return v, err
	}
	reason := fmt.Sprintf("the database has lost commits: its order ends at row ID %d, but a relay had reached ID %d", v.High, known.High)
	if err := halt(t, v.epoch, reason, known.High); err != nil {
		return v, err
	}
	return Load(t)
}

func (c *connection) adopt(v View) error {
	if v.epoch != c.current().epoch {
		c.barrier, c.seen = barrier{}, 0
	}
	c.view.Store(&v)
	if v.Halted != "" {
		return haltError(v.Halted)
	}
	return nil
}

func (c *connection) reload(t *sqldb.Tx) error {
	v, err := c.load(t, c.current().Complete())
	if err != nil {
		return err
	}
	return c.adopt(v)
}

// commit records a change, or returns errConflict. After any other error the result is unknown, and
// the next connection reads it from the database.
func (c *connection) commit(t *sqldb.Tx, ch *change) (err error) {
	if ch.single() {
		var committed bool
		if ch.committer != nil {
			committed, err = ch.committer.Commit(t.Ctx, ch.from.End, ch.to.End, ch.update())
		}
		if !committed && err == nil {
			err = ch.write(t)
		}
	} else if batch := t.DB.Record(t.Ctx, ch.write); batch == nil {
		err = c.transact(t, ch.write)
	} else if err = batch.SendOn(t.Ctx, c.conn); sqldb.IsMySQLError(err, codeFailedAssertion) {
		err = errConflict
	}
	if err == nil {
		c.view.Store(&ch.to)
	}
	return err
}

func (c *connection) transact(t *sqldb.Tx, f func(*sqldb.Tx) error) error {
	tx, err := c.conn.BeginTx(t.Ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after the commit
	if err := f(t.DB.On(t.Ctx, tx)); err != nil {
		return err
	}
	return tx.Commit()
}
