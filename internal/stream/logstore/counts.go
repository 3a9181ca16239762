package logstore

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

const (
	// countCap is how many events of one kind are counted one by one.
	countCap = 10_000
	// blockedBudget is how many events of all blocked keys of a destination are examined. After
	// that, each key costs at most minBlockedCount events.
	blockedBudget   = 10 * countCap
	minBlockedCount = 10
)

// counter counts the events of one destination. Each event is counted by one of its methods:
// countStored if it has a delivery state row, countBlocked if its ID lies between the positions of
// its blocked key and its lease, and countUnread otherwise.
type counter struct {
	view        *view
	destination *destinationView
	status      store.DestinationStatus
	blockedKeys map[string]bool
	released    map[string]bool // keys whose heads have not failed; see cause.KeyAdvances
}

// countEvents returns the status of a destination.
func countEvents(ctx context.Context, v *view, d *destinationView) (store.DestinationStatus, error) {
	c := &counter{view: v, destination: d, blockedKeys: map[string]bool{}, released: map[string]bool{},
		status: store.DestinationStatus{Name: d.name, Leases: d.leases, FailedByType: map[string]int64{}}}
	keys, err := c.readBlockedKeys(ctx)
	if err != nil {
		return c.status, err
	}
	for _, count := range []func(context.Context) error{
		func(ctx context.Context) error { return c.countOvertaken(ctx, keys) },
		func(ctx context.Context) error { return c.countBlocked(ctx, keys) },
		c.countUnread, c.countStored, c.countFailed, c.countStuck, c.findOverdue,
	} {
		if err := count(ctx); err != nil {
			return c.status, err
		}
	}
	c.status.BlockedKeys.N = int64(len(c.blockedKeys))
	c.status.Excluded, err = v.countExcluded(ctx, d)
	return c.status, err
}

func (c *counter) age(created int64) time.Duration {
	return max(0, time.Duration(c.view.now-created)*time.Microsecond)
}

// add counts n events. oldest is the creation time of the oldest one.
func (c *counter) add(state store.State, n, oldest int64) {
	s := &c.status
	if n == 0 {
		return
	}
	switch state {
	case store.Pending:
		s.Pending.N += n
	case store.InHand:
		s.Publishing.N += n
	case store.Waiting:
		s.Waiting.N += n
	case store.Scheduled:
		s.Scheduled.N += n
		return
	default:
		return
	}
	s.OldestPending = max(s.OldestPending, c.age(oldest))
}

// addInLane is add for events that are stuck if they are claimed in a lane without a running owner.
func (c *counter) addInLane(state store.State, lane int, n, oldest int64) {
	c.add(state, n, oldest)
	if state == store.InHand && c.destination.unheld.Has(lane) {
		c.status.Stuck.N += n
	}
}

func (c *counter) addBlockedKey(key string, oldest int64) {
	if c.released[key] {
		return
	}
	c.blockedKeys[key] = true
	c.status.OldestBlocked = max(c.status.OldestBlocked, c.age(oldest))
}

// countUnread counts the events whose IDs the slowest lease has not reached.
func (c *counter) countUnread(ctx context.Context) error {
	after := c.view.order.lastID(c.destination.lowestBase())
	for range countCap / maxListSize {
		rows, err := c.view.eventsAfter(ctx, after, maxListSize)
		if err == nil {
			err = c.countRows(ctx, rows)
		}
		if err != nil || len(rows) < maxListSize {
			return err
		}
		after = rows[len(rows)-1].id
	}
	n, err := c.view.estimatePending(ctx, c.destination, after)
	c.status.Pending = c.status.Pending.Add(store.Count{N: n, Estimate: true, Approximate: true})
	return err
}

// countOvertaken is countUnread for the late events with lower IDs.
func (c *counter) countOvertaken(ctx context.Context, keys []countedKey) error {
	order, base := c.view.order, c.destination.lowestBase()
	ids, err := c.view.order.firstWithoutPosition(ctx)
	if err != nil {
		return err
	}
	cutoffs := make([]cutoff, len(keys))
	for i, k := range keys {
		cutoffs[i] = k.cutoff
	}
	ofLeases, err := order.overtakenAt(ctx, []cutoff{{pos: base}}, countCap)
	if err != nil {
		return err
	}
	ofKeys, err := order.overtakenAt(ctx, cutoffs, lateLimitPerKey(len(keys)))
	if err != nil {
		return err
	}
	partial := false
	for _, late := range append(ofLeases, ofKeys...) {
		ids, partial = append(ids, late.ids...), partial || late.partial
	}
	slices.Sort(ids)
	ids = slices.DeleteFunc(slices.Compact(ids), func(id int64) bool { return id > order.lastID(base) })
	if partial || len(ids) > countCap {
		c.status.Pending.Estimate = true
	}
	rows, err := c.view.eventsWithIDs(ctx, `{bare_columns}`, noPayload, ids[:min(len(ids), countCap)])
	if err != nil {
		return err
	}
	return c.countRows(ctx, rows)
}

// countRows counts those of some events that neither countStored nor countBlocked counts.
func (c *counter) countRows(ctx context.Context, rows []row) error {
	d, order := c.destination, c.view.order
	states, err := c.view.readStates(ctx, d.name, rowIDsOf(rows))
	if err != nil {
		return err
	}
	for i := range rows {
		r := &rows[i]
		k := states.keys[r.id]
		if states.stored[r.id] != nil || k != nil && k.joined == 0 && order.lastID(k.at) < r.id && r.id <= order.lastID(d.lanes[r.rec.Lane].base) {
			continue
		}
		state, _ := d.stateOf(r, k)
		c.addInLane(state, r.rec.Lane, 1, r.rec.CreatedAt.UnixMicro())
		if state == store.Pending && k.blocks(r.id) {
			c.addBlockedKey(r.rec.Key, r.rec.CreatedAt.UnixMicro())
		}
	}
	return nil
}

// countedKey is a blocked key, or one that has not caught up with its lease.
type countedKey struct {
	cutoff
	lane    int
	hasHead bool
	claimed int64 // the number of its events in flight, without the head
}

func (c *counter) readBlockedKeys(ctx context.Context) (keys []countedKey, err error) {
	err = c.view.db.query(ctx, func(r *sql.Rows) (bool, error) {
		var k countedKey
		var released sql.NullBool
		err := r.Scan(&k.key, &k.pos, &k.lane, &k.hasHead, &k.claimed, &released)
		c.released[k.key] = released.Bool
		keys = append(keys, k)
		return true, err
	}, `select event_key, at, lane, head is not null, in_hand,
			(select `+cause.KeyAdvancesSQL(`x`)+` from {exceptions} x where x.destination = h.destination and x.id = h.head)
		from {held_keys} h where destination = ? and joined = 0 limit ?`,
		c.destination.name, maxBlockedKeys+1)
	if len(keys) > maxBlockedKeys {
		keys, c.status.Pending.Estimate, c.status.BlockedKeys.Estimate = keys[:maxBlockedKeys], true, true
	}
	return keys, err
}

// blockedCountSQL examines the first events of a key in a range of IDs. It returns their number, and
// the number and the oldest creation time of those that only the blocked key accounts for.
func (c *counter) blockedCountSQL() string {
	d := c.view.db.dialect
	counted := `(select x.id from {exceptions} x where x.destination = ? and x.id = e.id) is null and ` + expiry.UnmarkedSQL
	if c.destination.converted {
		counted += ` and e.state = 'PENDING'`
	}
	return `select ? as n, count(*), count(created), coalesce(min(created), 0) from (
		select case when ` + counted + ` then ` + d.createdAt() + ` end as created from ` + d.eventsByKey() + `
		where {key} = ? and e.id > ? and e.id <= ? order by e.id limit ?) sample`
}

// countBlocked counts the events of blocked keys whose IDs their leases have passed.
func (c *counter) countBlocked(ctx context.Context, keys []countedKey) error {
	v, query := c.view, c.blockedCountSQL()
	rangeOf := func(k countedKey) idRange {
		return idRange{v.order.lastID(k.pos) + 1, v.order.lastID(c.destination.lanes[k.lane].base)}
	}
	results := make([]struct{ limit, examined, counted, oldest int64 }, len(keys))
	budget := int64(blockedBudget)
	err := v.db.queryEach(ctx, len(keys), func(i int) (string, []any) {
		r := rangeOf(keys[i])
		results[i].limit = max(min(budget, countCap), minBlockedCount)
		return query, []any{i, c.destination.name, keys[i].key, r[0] - 1, r[1], results[i].limit + 1}
	}, func(r *sql.Rows) error {
		var i int
		var examined, counted, oldest int64
		if err := r.Scan(&i, &examined, &counted, &oldest); err != nil {
			return err
		}
		results[i].examined, results[i].counted, results[i].oldest = examined, counted, oldest
		budget -= examined
		return nil
	})
	if err != nil {
		return err
	}
	estimates := blockedBudget / countCap
	for i, k := range keys {
		n, oldest := results[i].counted, results[i].oldest
		if results[i].examined > results[i].limit {
			c.status.Pending.Estimate = true
		}
		if results[i].examined > countCap && estimates > 0 {
			estimate, err := v.estimateKey(ctx, k.key, rangeOf(k))
			if err != nil {
				return err
			}
			n, c.status.Pending.Approximate, estimates = max(n, estimate), true, estimates-1
		}
		c.addInLane(store.InHand, k.lane, min(k.claimed, n), oldest)
		c.add(store.Pending, max(0, n-k.claimed), oldest)
		if k.hasHead && n > 0 {
			c.addBlockedKey(k.key, oldest)
		}
	}
	return nil
}

// countStored counts the unfinished events that have a delivery state row.
func (c *counter) countStored(ctx context.Context) error {
	db := c.view.db
	for _, kind := range []struct {
		stored string
		state  store.State
		count  *store.Count
	}{
		{storekit.StateWaiting, store.Waiting, &c.status.Waiting},
		{storekit.StateScheduled, store.Scheduled, &c.status.Scheduled},
		{storekit.StatePublishing, store.InHand, &c.status.Publishing},
	} {
		var n, oldest int64
		err := db.row(ctx, []any{&n, &oldest}, `select count(*), coalesce(min(created_at), 0) from (
			select created_at from `+db.dialect.statesByState()+` where destination = ? and state = ? order by id limit ?) counted`,
			c.destination.name, kind.stored, countCap+1)
		if err != nil {
			return err
		}
		if n > countCap {
			n, kind.count.Estimate = countCap, true
		}
		c.add(kind.state, n, oldest)
	}
	return nil
}

func (c *counter) countFailed(ctx context.Context) error {
	db, s := c.view.db, &c.status
	return db.query(ctx, func(r *sql.Rows) (bool, error) {
		if s.Failed.Estimate = s.Failed.N == countCap; s.Failed.Estimate {
			return false, nil
		}
		var eventType string
		var created int64
		err := r.Scan(&eventType, &created)
		s.Failed.N++
		s.FailedByType[eventType]++
		s.OldestFailed = max(s.OldestFailed, c.age(created))
		return true, err
	}, `select event_type, created_at from `+db.dialect.statesByState()+` where destination = ? and state = 'FAILED' order by id limit ?`,
		c.destination.name, countCap+1)
}

// countStuck counts the claimed delivery state rows in lanes without a running owner.
func (c *counter) countStuck(ctx context.Context) error {
	db, stuck := c.view.db, &c.status.Stuck
	var n int64
	err := db.row(ctx, []any{&n}, `select count(*) from (
		select 1 from `+db.dialect.statesByState()+` where destination = ? and state = 'PUBLISHING' and (? >> lane) & 1 = 1 limit ?) counted`,
		c.destination.name, int64(c.destination.unheld), countCap+1)
	if stuck.N += n; stuck.N > countCap {
		*stuck = store.Count{N: countCap, Estimate: true}
	}
	return err
}

// findOverdue includes the delivery state rows that are due in the age of the oldest pending event.
func (c *counter) findOverdue(ctx context.Context) error {
	db := c.view.db
	var oldest int64
	err := db.row(ctx, []any{&oldest}, `select coalesce(min(created_at), 0) from (select created_at from {exceptions}`+db.dialect.pick(
		` where destination = ? and state in ('WAITING', 'SCHEDULED', 'PUBLISHING') and due_at <= ? order by due_at`,
		` force index (outbox_stream_exceptions_due_idx) where destination = ? and active_due_at <= ? order by active_due_at`,
	)+` limit ?) overdue`, c.destination.name, c.view.now, countCap)
	if oldest != 0 {
		c.status.OldestPending = max(c.status.OldestPending, c.age(oldest))
	}
	return err
}
