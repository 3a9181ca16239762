package rowstore

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// mark marks the claim's rows as in hand where others can see it: the exceptions among
// them, and all rows where the events' table has a word for it. One that somebody was
// quicker with is not sent. It writes exceptions beside, too. Of a Due claim it is called with
// writing held; of a Fresh one it is called without, and returns with it.
func (c *claim) mark(ctx context.Context, beside []*exception) error {
	l, e := c.l, c.l.st.events
	var waits, rows []*row
	for i := range c.rows {
		r := &c.rows[i]
		if r.x != nil && r.x.state == waiting {
			waits = append(waits, r)
		}
		if e.marks() {
			rows = append(rows, r)
		}
	}
	var gone map[place]bool
	var there []place
	what := &storekit.Write{}
	what.Apply = func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		c.marked = len(waits)+len(rows) > 0
		c.drop(gone)
		if what.Recovered() { // nobody has the claim
			l.forgot = append(l.forgot, c)
		}
	}
	marks := func(t *tx) (err error) {
		if gone, err = e.markExceptions(t, waits); err != nil {
			return err
		}
		c.excludeRejected(t, gone)
		known := len(t.rejected.rows)
		there, err = e.markRows(t, l.ID, rows, gone)
		if err == nil && len(t.rejected.rows) > known {
			return errRestart // later rows of the same keys were marked
		}
		return err
	}
	// Whoever comes after a death has to find them.
	notes := func(t *tx) error {
		if len(there) > 0 {
			if err := c.note(t, there, false); err != nil {
				return err
			}
		}
		return e.putExceptions(t, beside)
	}
	switch {
	case c.claim.Kind == store.Fresh:
		return l.writeBeside(ctx, what, marks, notes)
	case len(waits)+len(rows) == 0 && !slices.ContainsFunc(c.rows, func(r row) bool { return r.unreadable != nil }):
		return nil
	}
	return l.write(ctx, what, marks, notes)
}

// markExceptions marks those that still wait, and tells which do not.
func (e *events) markExceptions(t *tx, rows []*row) (gone map[place]bool, err error) {
	gone = map[place]bool{}
	if len(rows) == 0 {
		return gone, nil
	}
	ids := make([]place, len(rows))
	for i, r := range rows {
		ids[i], gone[r.at] = r.at, true
	}
	slices.Sort(ids)
	for chunk := range slices.Chunk(ids, most) {
		in, args := e.rowIDs(chunk)
		there, err := readPlaces(t, `select row_id from {exceptions} where source = ? and state = '`+waiting+`' and `+in+e.lock, slices.Concat([]any{e.source}, args)...)
		if err != nil {
			return nil, err
		}
		for _, id := range there {
			delete(gone, id)
		}
	}
	var left []place
	for _, id := range ids {
		if !gone[id] {
			left = append(left, id)
		}
	}
	return gone, e.eachOf(t, left, `update {exceptions} set state = '`+publishing+`'`)
}

// markRows marks rows in the events' table, but for those that are gone, and tells which are
// in hand now.
func (e *events) markRows(t *tx, lease int64, rows []*row, gone map[place]bool) (there []place, err error) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return gone[r.at] })
	if len(rows) == 0 {
		return nil, nil
	}
	got, err := e.take(t, lease, rows)
	if err != nil {
		return nil, err
	}
	var unsure, postponed []place
	for _, r := range rows {
		if got == nil || got[r.at] {
			there = append(there, r.at)
			continue
		}
		gone[r.at] = true
		if _, there := got[r.at]; r.x.inPlace() {
			postponed = append(postponed, r.at) // only its exception makes it claimable
		} else if r.x != nil && !there {
			unsure = append(unsure, r.at)
		}
	}
	if err := e.eachOf(t, postponed, `update {exceptions} set state = '`+waiting+`'`); err != nil {
		return nil, err
	}
	// Somebody else has them, or has changed them: if they come again, then as new ones.
	return there, e.eachOf(t, unsure, `delete from {exceptions}`)
}

// note writes down what the claim has in hand.
func (c *claim) note(t *tx, ids []place, started bool) error {
	_, err := t.exec(`insert into {claims} (lease, claim, started, alone, row_num, row_ids) values (?, ?, ?, ?, ?, ?)`,
		c.l.ID, c.no, bit(started), bit(c.claim.Alone), len(ids), pack(ids))
	return err
}

// drop takes rows out of the claim that are not to be sent, now that the others are
// marked. Called with mu held.
func (c *claim) drop(gone map[place]bool) {
	l := c.l
	n := 0
	for i := range c.rows {
		r := &c.rows[i]
		if gone[r.at] {
			l.letGo(r.at)
			l.stop(r.rec.Key) // what is left of it is found in the table, in order
			continue
		}
		if l.st.events.marks() {
			r.version++
		}
		if n < i {
			c.rows[n], c.claim.Records[n] = *r, c.claim.Records[i]
		}
		n++
	}
	c.rows, c.claim.Records = c.rows[:n], c.claim.Records[:n]
	if len(c.rows) == 0 {
		delete(l.dues, c)
		l.open = slices.DeleteFunc(l.open, func(x *claim) bool { return x == c })
		c.settled = true
	}
}

// unmark gives back what claims have marked that were forgotten. Called with writing
// held.
func (l *lease) unmark(ctx context.Context) error {
	l.mu.Lock()
	forgot := slices.Clone(l.forgot)
	l.mu.Unlock()
	if len(forgot) == 0 {
		return nil
	}
	what := &storekit.Write{Apply: func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.forgot = l.forgot[len(forgot):]
	}}
	e := l.st.events
	return l.write(ctx, what, func(t *tx) error {
		for _, c := range forgot {
			var ids, waits []place
			for i := range c.rows {
				r := &c.rows[i]
				if !r.x.inPlace() {
					ids = append(ids, r.at)
				}
				if r.x != nil && r.x.state == waiting {
					waits = append(waits, r.at)
				}
			}
			if err := e.eachOf(t, waits, `update {exceptions} set state = case when state = '`+publishing+`' and slow = 0 then '`+waiting+`' else state end`); err != nil {
				return err
			}
			if err := e.giveBack(t, l.ID, ids); err != nil {
				return err
			}
			if _, err := t.exec(`delete from {claims} where lease = ? and claim = ?`, l.ID, c.no); err != nil {
				return err
			}
		}
		return nil
	})
}
