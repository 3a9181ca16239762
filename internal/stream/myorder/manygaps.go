package myorder

import (
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

const (
	// gapsPerStatement bounds the size of a condition. More gaps take several statements.
	gapsPerStatement = 1024
	// maxBridged is the number of rows that are cheaper to read and discard than another range.
	maxBridged = 8
)

// ManyGaps reports that a poll needs several statements, and can take seconds.
func (v View) ManyGaps() bool { return len(v.gaps) > gapsPerStatement }

// cover returns fewer ranges that contain all IDs of s, and the number of other IDs in them.
func (s gaps) cover() (covering gaps, extra int64) {
	for _, g := range s {
		if g.omitted() <= maxBridged {
			extra, g.step = extra+g.omitted(), 0
		}
		if n := len(covering); n > 0 && g.step == 0 && covering[n-1].step == 0 {
			if between := g.first - covering[n-1].last - 1; between <= maxBridged {
				extra, covering[n-1].last = extra+between, g.last
				continue
			}
		}
		covering = append(covering, g)
	}
	return covering, extra
}

// find returns the IDs of the first limit rows in s. direction is "asc" or "desc".
func (s gaps) find(q sqldb.Querier, direction string, limit int) (found []int64, err error) {
	parts := slices.Collect(slices.Chunk(s, gapsPerStatement))
	if direction == "desc" {
		slices.Reverse(parts)
	}
	for _, part := range parts {
		covering, extra := part.cover()
		ids, err := selectIDs(q, covering.condition("id"), fmt.Sprintf("%s limit %d", direction, int64(limit-len(found))+extra))
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(ids, func(id int64) bool { return !part.has(id) })...)
		if len(found) >= limit {
			return found[:limit], nil
		}
	}
	return found, nil
}

// PendingIDs returns the first limit rows with IDs from first to last that have no position in v.
// direction is "asc" or "desc".
func (v View) PendingIDs(q sqldb.Querier, first, last int64, direction string, limit int) ([]int64, error) {
	pending := v.gaps.within(first, last)
	if above := max(first, v.High+1); above <= last {
		pending = append(pending, gap{above, last, 0})
	}
	return pending.find(q, direction, limit)
}

// StatementEnd returns the position, at most upTo, up to which one statement should read from the
// position after. It is below upTo only if there are many gaps in between.
func (v View) StatementEnd(after, upTo int64) int64 {
	if i := v.gaps.search(after>>Shift+1) + gapsPerStatement; i < len(v.gaps) {
		return min(upTo, v.gaps[i].first<<Shift)
	}
	return upTo
}

// readInParts is read for gaps that need several statements. A transaction gives them one snapshot.
func (c *connection) readInParts(t *sqldb.Tx, v View) (snapshot, error) {
	tx, err := c.conn.BeginTx(t.Ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true})
	if err != nil {
		return snapshot{}, err
	}
	defer tx.Rollback() // has no effect after the commit
	t = t.DB.On(t.Ctx, tx)
	late, err := v.gaps.find(t, "asc", c.cfg.Batch+1)
	if err != nil {
		return snapshot{}, err
	}
	// If there can be more late rows, those found must fill the batch, so that no higher row overtakes
	// the others. Otherwise the batch grows with the cost of a poll, which preserves the throughput.
	batch := c.cfg.Batch
	if len(late) <= batch {
		batch = max(batch, len(v.gaps)/2)
	}
	v.gaps = ranges(late)
	found, err := c.read(t, v, batch)
	if err != nil {
		return snapshot{}, err
	}
	return found, tx.Commit()
}
