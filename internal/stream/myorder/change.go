package myorder

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A change leads from one View to the next.
type change struct {
	from, to  View
	late      []int64   // IDs that take the positions after from.End
	committer Committer // optional
}

func newChange(from View) *change {
	c := &change{from: from, to: from}
	c.to.gaps = slices.Clone(from.gaps)
	c.to.version, c.to.token = from.version+1, rand.Int64()
	return c
}

// A stop is the reason why sequence left rows without a position.
type stop int

const (
	notStopped stop = iota
	atYoungHole
	atGapLimit
	atFullSlot
	atMaxID
)

// bounds determine how sequence treats holes and creation times.
type bounds struct {
	closed   int64 // holes below this ID are certain to stay empty
	patience int64 // no gap opens above this ID
	maxCost  int   // no gap opens beyond this cost
	credible int64 // later creation times are ignored
}

// sequence gives positions to a prefix of rows, which are all pending rows of one snapshot up to
// some ID, in ascending order.
func (c *change) sequence(rows []row, b bounds) stop {
	n := 0
	for n < len(rows) && rows[n].id <= c.to.High {
		n++
	}
	if why := c.sequenceLate(rows[:n], b); why != notStopped {
		return why
	}
	v := &c.to
	cost := v.gaps.cost() * rowsPerRange
	for _, r := range rows[n:] {
		if r.id > MaxID {
			return atMaxID
		}
		if r.id > v.High+1 && r.id > b.closed {
			if r.id > b.patience {
				return atYoungHole
			}
			if cost >= b.maxCost*rowsPerRange {
				return atGapLimit
			}
			before := len(v.gaps)
			v.gaps = v.gaps.add(v.High+1, r.id-1)
			cost += max(1, (len(v.gaps)-before)*rowsPerRange)
		}
		v.High, v.End = r.id, r.id<<Shift
		v.include(r, b.credible)
	}
	return notStopped
}

// sequenceLate can exceed the limit, because a late row splits its gap, and has to precede all
// higher rows. At twice the limit it accepts only a row at the start of a gap.
func (c *change) sequenceLate(rows []row, b bounds) (why stop) {
	if len(rows) == 0 {
		return notStopped
	}
	v := &c.to
	if room := int(slotMask - v.End&slotMask); room < len(rows) {
		rows, why = rows[:room], atFullSlot
	}
	ids := make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.id
	}
	rest := v.gaps.without(ranges(ids)).compact()
	for len(ids) > 0 && rest.cost() > max(2*b.maxCost, v.gaps.cost()) {
		if len(ids) == 1 && v.gaps[v.gaps.search(ids[0])].first == ids[0] {
			break
		}
		ids, why = ids[:len(ids)/2], atGapLimit
		rest = v.gaps.without(ranges(ids)).compact()
	}
	v.gaps, c.late = rest, ids
	for _, r := range rows[:len(ids)] {
		v.End++
		v.LastLate = v.End
		v.include(r, b.credible)
	}
	if why == atFullSlot {
		if v.High == MaxID {
			return atMaxID
		}
		v.High++ // the next ID becomes a gap, and its slot takes further late events
		v.End, v.gaps = v.High<<Shift, v.gaps.add(v.High, v.High)
	}
	return why
}

func (v *View) include(r row, credible int64) {
	if r.id > v.top.id {
		v.top = r
	}
	if r.at <= credible {
		v.newestAt = max(v.newestAt, r.at)
	}
}

var errConflict = errors.New("another relay changed the order")

// single reports whether write runs only one statement.
func (c *change) single() bool { return len(c.late) == 0 && slices.Equal(c.from.gaps, c.to.gaps) }

// update returns the statement for outbox_stream, which matches no row after a conflict.
func (c *change) update() Statement {
	v := c.to
	return Statement{`update outbox_stream set version = ?, token = ?, high = ?, end_position = ?, last_late = ?,
			top_id = ?, top_at = ?, newest_at = ? where singleton = 1 and token = ?`,
		[]any{v.version, v.token, v.High, v.End, v.LastLate, v.top.id, v.top.at, v.newestAt, c.from.token}}
}

// write records the change, or returns errConflict if the stored order is no longer c.from.
func (c *change) write(t *sqldb.Tx) error {
	matched, err := t.Expect(1, func() error {
		update := c.update()
		_, err := t.Exec(update.SQL, update.Args...)
		return err
	})
	if err != nil {
		return err
	}
	if !matched {
		return errConflict
	}
	for _, statement := range append(c.gapStatements(), c.lateStatements()...) {
		if _, err := t.Exec(statement); err != nil {
			return err
		}
	}
	return nil
}

func (c *change) gapStatements() (statements []string) {
	var removed []int64
	for _, g := range c.from.gaps.missingFrom(c.to.gaps) {
		if i := c.to.gaps.search(g.first); i == len(c.to.gaps) || c.to.gaps[i].first != g.first {
			removed = append(removed, g.first)
		}
	}
	if len(removed) > 0 {
		statements = append(statements, `delete from outbox_stream_gaps where first_id in (`+list(removed)+`)`)
	}
	var added []string
	for _, g := range c.to.gaps.missingFrom(c.from.gaps) {
		added = append(added, fmt.Sprintf("(%d,%d,%d)", g.first, g.last, g.step))
	}
	if len(added) > 0 {
		statements = append(statements, `insert into outbox_stream_gaps (first_id, last_id, step) values `+strings.Join(added, ",")+
			` on duplicate key update last_id = values(last_id), step = values(step)`)
	}
	return statements
}

// lateStatements numbers the rows on the server. If a row was deleted since it was read, the
// following rows get lower positions than planned, in the same order.
func (c *change) lateStatements() []string {
	if len(c.late) == 0 {
		return nil
	}
	return []string{fmt.Sprintf(`insert into outbox_stream_late (id, position, key_hash)
		select id, %d + row_number() over (order by id), key_hash
		from (select id, unhex(sha2(order_key, 256)) as key_hash from outbox_events force index (primary) where id in (%s)) e`,
		c.from.End, list(c.late))}
}
