package myorder

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

const (
	// createdAt is the creation time of an event in microseconds.
	createdAt = `cast(unix_timestamp(created_at) * 1000000 as signed)`
	// latestCredible is the time after which created_at is ignored. An application can set the
	// column, and one row of a distant year would otherwise hide all strays.
	latestCredible = `(now(6) + interval 1 day)`

	// manyGaps is the cost from which gaps slow a poll down noticeably.
	manyGaps = 16
	maxPause = 250 * time.Millisecond
)

// A snapshot is the result of the poll statement.
type snapshot struct {
	stored   bool
	token    int64
	credible int64 // latestCredible
	rows     []row // in ID order
	full     bool  // the limit was reached
}

// read reads the gaps and the new rows in one statement, and so in one snapshot. Otherwise an event
// could get its position before an earlier event of its key. It also reads the top row again.
func (c *connection) read(t *sqldb.Tx, v View, batch int) (found snapshot, err error) {
	var id, at, isState sqldb.NullInt
	dest := []any{&id, &at, &isState}
	hint, condition := v.polled()
	err = t.Rows(func(rows *sql.Rows) error {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		if isState.Value == 1 {
			found.stored, found.token, found.credible = true, id.Value, at.Value
		} else {
			found.rows = append(found.rows, row{id.Value, at.Value})
		}
		return nil
	}, fmt.Sprintf(`select %s token, cast(unix_timestamp(%s) * 1000000 as signed), 1 from outbox_stream where singleton = 1 union all
		(select id, %s, 0 from outbox_events force index (primary) where %s order by id limit %d)`,
		hint, latestCredible, createdAt, condition, batch+1))
	slices.SortFunc(found.rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	found.full = len(found.rows) > batch
	return found, err
}

// polled returns the condition for the pending rows and the top row, and the optimizer hint that it needs.
func (v View) polled() (hint, condition string) {
	if len(v.gaps) == 0 && v.top.id == v.High {
		return "", fmt.Sprintf("id >= %d", v.High)
	}
	return wideRanges, fmt.Sprintf("id = %d or %s", v.top.id, v.pendingSQL("id"))
}

// step reads one batch and records its positions. It opens no gap above the ID patience.
func (c *connection) step(t *sqldb.Tx, patience int64, prefetch Prefetch) (p Progress, err error) {
	v, began := c.current(), time.Now()
	var found snapshot
	switch {
	case v.ManyGaps():
		prefetch = nil
		found, err = c.readInParts(t, v)
	case prefetch == nil:
		found, err = c.read(t, v, c.cfg.Batch)
	default:
		found, err = readContent(t, v, prefetch)
	}
	if err != nil {
		return p, err
	}
	if p.More = found.full; v.gaps.cost() > 4*manyGaps && !found.full {
		took := time.Since(began)
		p.Pause = max(took, min(3*took, maxPause))
	}
	topUnchanged := slices.Contains(found.rows, v.top)
	if !found.stored || found.token != v.token {
		if err := c.reload(t); err != nil {
			return p, err
		}
		if c.current().epoch != v.epoch {
			return Progress{More: true}, nil
		}
		v = c.current() // its pending IDs are a subset of those that were read
	}
	rows := slices.DeleteFunc(found.rows, func(r row) bool { return !v.Pending(r.id) })
	if len(rows) == 0 {
		c.stalled = time.Time{}
		return p, nil
	}
	if !topUnchanged { // the table may have been truncated and filled again since the last poll
		if err := c.checkIDs(t, v); err != nil {
			return p, err
		}
	}
	c.seen = rows[len(rows)-1].id
	closed, err := c.closedUpTo(t, v, rows)
	if err != nil {
		return p, err
	}
	ch := newChange(v)
	ch.committer, _ = prefetch.(Committer)
	why := ch.sequence(rows, bounds{closed: closed, patience: patience, maxCost: c.cfg.MaxGaps, credible: found.credible})
	p, err = c.finish(t, ch, why, p)
	if committed := c.current().token == ch.to.token; committed && prefetch != nil && len(ch.late) == 0 && why != atFullSlot {
		prefetch.Sequenced(v.End, ch.to.End)
	}
	return p, err
}

func (c *connection) finish(t *sqldb.Tx, ch *change, why stop, p Progress) (Progress, error) {
	advanced := ch.to.End != ch.from.End
	if why == atMaxID && !advanced {
		return p, outrider.WithHint(fmt.Errorf("outbox_events has the row ID %d; the stream layout supports IDs up to %d", c.seen, int64(MaxID)),
			"leave the id column to the database: copy and delete the rows above the limit, run ALTER TABLE outbox_events AUTO_INCREMENT = N with an N above outbox_stream.high, and insert the rows again without an ID")
	}
	p.More = p.More || why != notStopped
	if why != atGapLimit || advanced {
		c.stalled = time.Time{}
	} else if p.More, p.Pause = false, max(p.Pause, maxPause/5); c.stalled.IsZero() {
		c.stalled = time.Now()
	}
	if !advanced {
		return p, nil
	}
	err := c.commit(t, ch)
	if errors.Is(err, errConflict) {
		return Progress{More: true}, nil
	}
	return p, err
}

// closedUpTo returns an ID up to which the holes between the new rows will stay empty, or 0. With
// one locking read it saves a backlog the work of opening and closing a gap for each old hole.
func (c *connection) closedUpTo(t *sqldb.Tx, v View, rows []row) (int64, error) {
	if rows[len(rows)-1].id-v.High <= int64(len(rows)) && rows[0].id > v.High {
		return 0, nil // there is no hole
	}
	var ids []int64
	for _, r := range rows {
		if r.id > v.High {
			ids = append(ids, r.id)
		}
	}
	if len(ranges(ids)) <= 4*manyGaps {
		return 0, nil
	}
	if c.barrier.passed < ids[len(ids)-1] && time.Since(c.observed) >= c.every.urgentRetire {
		if err := c.observe(t); err != nil {
			return 0, err
		}
	}
	n, _ := slices.BinarySearch(ids, c.barrier.passed+1)
	if n == 0 {
		return 0, nil
	}
	locked, _, err := lockIDs(t, c.server.mariaDB, fmt.Sprintf("id > %d and id <= %d", v.High, ids[n-1]), n)
	if err != nil || !slices.Equal(locked, ids[:n]) {
		return 0, err
	}
	return ids[n-1], nil
}
