package tasks

import (
	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// content identifies the message in a task's row.
type content struct {
	fingerprint int64
	text        string // the input of the fingerprint, on SQLite
}

// contentGuard distinguishes the application's changes to a running task from those of triggers
// that the worker's own updates fire.
type contentGuard struct{ m *mapping.Mapping }

// queue queues a query that calls found with the content of each task. It does nothing unless changes are tracked.
func (g contentGuard) queue(t *state.Tx, claims []*claim, found func(*claim, content)) error {
	return g.queueWhere(t, claims, `1 = 1`, nil, found)
}

// queueWhere is queue for the rows that satisfy a condition.
func (g contentGuard) queueWhere(t *state.Tx, claims []*claim, where string, whereArgs []any, found func(*claim, content)) error {
	m := g.m
	if !m.Fingerprint.Tracked || len(claims) == 0 {
		return nil
	}
	var row content
	dest, use := any(&row.fingerprint), found
	if m.Kind() == outrider.SQLite {
		dest, use = &row.text, func(c *claim, row content) { found(c, content{mapping.HashText(row.text), row.text}) }
	}
	scan := scanByRow(m, claims, use, &row, dest)
	in, args := m.Keys.In(keysOf(claims))
	return t.Queue(scan, `select `+m.Keys.Columns()+`, `+m.Fingerprint.Stored+` from `+m.ByID+` where `+m.Narrow(in, where), append(args, whereArgs...)...)
}

// afterClaim records the content of new claims. Their rows have been locked since they were read.
func (g contentGuard) afterClaim(t *state.Tx, claims []*claim) error {
	where, args := g.m.Where.Claimed, []any(nil)
	if g.m.ClaimedBy != "" && len(claims) > 0 { // the claims of a transaction have the same owner
		where, args = where+` and `+g.m.Quote(g.m.ClaimedBy)+` = ?`, []any{claims[0].fence}
	}
	return g.queueWhere(t, claims, where, args, func(c *claim, row content) {
		c.row.Fingerprint = row.fingerprint
		c.content.Store(&row)
	})
}

// claimSkipped reports whether afterClaim has found the row without its new claim.
func (g contentGuard) claimSkipped(c *claim) bool {
	return g.m.Fingerprint.Tracked && c.content.Load() == nil
}

// queueChanged is queue for the tasks whose rows no longer hold what their handlers received.
func (g contentGuard) queueChanged(t *state.Tx, claims []*claim, found func(*claim)) error {
	return g.queue(t, claims, func(c *claim, row content) {
		if row != *c.content.Load() {
			found(c)
		}
	})
}

// ignoringUpdate runs update on locked tasks, so that what a trigger writes is not a change.
func (g contentGuard) ignoringUpdate(t *state.Tx, claims []*claim, update func() error) error {
	changed := map[*claim]bool{}
	if err := g.queueChanged(t, claims, func(c *claim) { changed[c] = true }); err != nil {
		return err
	}
	if err := update(); err != nil {
		return err
	}
	err := g.queue(t, claims, func(c *claim, row content) {
		if !changed[c] {
			c.content.Store(&row)
		}
	})
	if err != nil {
		return err
	}
	return t.Flush() // Complete needs the new content as soon as the rows are unlocked
}

// unchanged returns a further condition that a row holds what its handler received.
func (g contentGuard) unchanged(c *claim) (string, []any) {
	switch f := g.m.Fingerprint; {
	case !f.Tracked:
		return ``, nil
	case g.m.Kind() == outrider.SQLite:
		return ` and ` + f.Stored + ` = ?`, []any{c.content.Load().text}
	default:
		same, args := f.In([]int64{c.content.Load().fingerprint})
		return ` and ` + same, args
	}
}
