package myorder

import (
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// intervals are the periods of the work between polls. None of them is evidence for closing a gap.
type intervals struct{ check, retire, urgentRetire, sweep, reportStall time.Duration }

var defaultIntervals = intervals{
	check: 10 * time.Second, retire: time.Second, urgentRetire: 20 * time.Millisecond, sweep: 10 * time.Second, reportStall: 5 * time.Second,
}

// upkeep runs the periodic work that is due, and reports whether it has ended a stall.
func (c *connection) upkeep(t *sqldb.Tx) (resumed bool, err error) {
	cost, interval := c.current().gaps.cost(), c.every.retire
	if cost >= manyGaps && c.barrier.obstacle == nil {
		// Each attempt costs more as the gaps accumulate.
		interval = c.every.urgentRetire * time.Duration(1+cost/256)
	}
	if (cost > 0 || c.warning != "" || c.observed.IsZero()) && time.Since(c.retired) >= min(interval, c.every.retire) {
		if err := c.retire(t); err != nil {
			return false, err
		}
		resumed = !c.stalled.IsZero() && c.current().gaps.cost() < cost
	}
	if time.Since(c.checked) >= c.every.check {
		if err := c.check(t); err != nil {
			return false, err
		}
		if errors.Is(c.barrier.obstacle, ErrNoProcess) {
			return false, errReconnect
		}
	}
	if time.Since(c.swept) >= c.every.sweep {
		// Delivery does not depend on the sweep. If the connection is broken, the next poll fails.
		if err := c.sweep(t); err != nil && t.Ctx.Err() == nil {
			c.cfg.Logger.WarnContext(t.Ctx, "could not search outbox_events for rows with explicit IDs", "error", err)
		}
	}
	return resumed, nil
}

// errReconnect asks for a new connection, because a global privilege can take effect only at login.
var errReconnect = errors.New("reconnect")

func (c *connection) observe(t *sqldb.Tx) error {
	c.observed = time.Now()
	return c.barrier.observe(t, c.server)
}

// retire closes the gaps that are certain to stay empty.
func (c *connection) retire(t *sqldb.Tx) error {
	defer func() { c.retired = time.Now() }()
	if err := c.observe(t); err != nil {
		return err
	}
	if open := c.current().gaps.within(c.probed+1, c.barrier.passed); len(open) == 0 {
		c.probed = 0
	} else {
		p := probe{t: t, conn: c.conn, mariaDB: c.server.mariaDB, budget: probeStatements}
		empty, err := p.empty(open)
		if err != nil {
			return err
		}
		if c.probed = p.examined; p.examined == open[len(open)-1].last {
			c.probed = 0
		}
		if err := c.closeGaps(t, empty); err != nil {
			return err
		}
	}
	return c.report(t)
}

// closeGaps repeats its write after a conflict, because an empty range stays empty. A busy relay
// could otherwise keep the only one that has the PROCESS privilege from closing any gap.
func (c *connection) closeGaps(t *sqldb.Tx, empty gaps) error {
	epoch := c.current().epoch
	for range 5 {
		ch := newChange(c.current())
		ch.to.gaps = ch.to.gaps.without(empty)
		if ch.single() || ch.from.epoch != epoch {
			return nil
		}
		if err := c.commit(t, ch); !errors.Is(err, errConflict) {
			return err
		}
		if err := c.reload(t); err != nil {
			return err
		}
	}
	return nil
}

// stallWarning begins the stored warning at the limit of gaps, in all releases.
const stallWarning = "new events are not delivered"

// report logs and stores why gaps stay open, when that changes.
func (c *connection) report(t *sqldb.Tx) error {
	var warning string
	switch full := c.current().gaps.cost() >= c.cfg.MaxGaps; {
	case full && !c.stalled.IsZero() && time.Since(c.stalled) >= c.every.reportStall:
		warning = fmt.Sprintf(stallWarning+", because the row IDs have reached the limit of %d open gaps: %s", c.cfg.MaxGaps, c.barrier.explain())
	case c.barrier.obstacle != nil:
		warning = fmt.Sprintf("delivery will stop at %d open gaps: %s", c.cfg.MaxGaps, c.barrier.explain())
	}
	if warning == c.warning {
		return nil
	}
	if _, err := t.Exec(`update outbox_stream set warning = ? where singleton = 1`, warning); err != nil {
		return err
	}
	if c.warning = warning; warning == "" {
		c.cfg.Logger.InfoContext(t.Ctx, "the relay closes gaps in the row IDs again")
	} else {
		c.cfg.Logger.WarnContext(t.Ctx, warning)
	}
	return nil
}

func (c *connection) sweep(t *sqldb.Tx) error {
	c.swept = time.Now()
	strays, err := c.current().sweep(t)
	if len(strays) > 0 {
		c.cfg.Logger.ErrorContext(t.Ctx, strayWarning(int64(len(strays)), strays))
	}
	return err
}
