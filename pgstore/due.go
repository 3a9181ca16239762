package pgstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// dueClaim is the store's part of a Due claim. Its records are the events of delivery state rows,
// followed by the successors of blocked keys.
type dueClaim struct {
	l       *lease
	claim   *store.Claim
	heads   []int64 // the IDs of the delivery state rows; not all of them block a key
	drains  []*drain
	settled bool
}

// drain is the part of a Due claim that has the successors of one key.
type drain struct {
	key     string
	first   int     // the index of its first record in the claim
	ids     []int64 // of its records
	to      int64   // the last ID that was read
	all     bool    // nothing remains up to the key's target
	delayed []row
	rebased []int64 // see stateRows.rebased
}

// ids returns the row IDs of the records.
func (d *dueClaim) ids() []int64 {
	out := slices.Clone(d.heads)
	for _, dr := range d.drains {
		out = append(out, dr.ids...)
	}
	return out
}

// forget lets the next Due claim find the events again.
func (d *dueClaim) forget() {
	l := d.l
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range d.heads {
		delete(l.rows.claimed, id)
	}
	for _, dr := range d.drains {
		if k := l.keys.blocked[dr.key]; k != nil {
			k.claimed = 0
		}
	}
}

// dueNow is the value of Claim.NextDue for no delay, because 0 means never.
const dueNow = time.Nanosecond

// claimDue claims retries, delayed events and the successors of blocked keys. It marks them in the
// database at once, so that an operator's action on them comes either before or after the claim.
func (l *lease) claimDue(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return nil, err
	}
	l.mu.Lock()
	c := &store.Claim{Lease: l.Lease, Kind: store.Due, Waits: l.claims.exclusive()}
	l.mu.Unlock()
	if c.Waits {
		return c, nil
	}
	b := &dueBuilder{dueClaim: &dueClaim{l: l, claim: c}, params: p}
	c.Driver = b.dueClaim
	if err := b.fill(ctx); err != nil {
		return nil, err
	}
	if len(b.rows) > 0 || len(b.drains) > 0 {
		return c, b.write(ctx)
	}
	if c.NextDue == dueNow { // the due rows wait for an unsettled claim
		c.NextDue, c.Waits = 0, true
	}
	return c, nil
}

// duePoll limits the search for keys whose head an operator has skipped.
type duePoll struct {
	count   int
	backlog bool // the last claim could not take all drainable keys
}

const skippedPerQuery = 1000

// nextLimit returns how many such keys a query should return. During a backlog, most polls omit
// them, because each claim of a few keys would read thousands again.
func (p *duePoll) nextLimit() int {
	const every = 16
	p.count++
	omit := p.backlog && p.count%every != 0
	if p.backlog = false; omit {
		return 0
	}
	return skippedPerQuery
}

const pollDueSQL = `
	select (select (extract(epoch from due_at - clock_timestamp()) * 1000000)::bigint
	        from outbox_exceptions
	        where destination = $2 and state in ('WAITING', 'SCHEDULED', 'PUBLISHING')
	          and (($1::bigint >> lane::int) & 1) = 1 and due_at < 'infinity' and id <> all($3)
	        order by due_at limit 1),
	       array(select event_key from outbox_held_keys where destination = $2 and freed and event_key > $4
	             and (($1::bigint >> lane::int) & 1) = 1 order by event_key limit $5),
	       array(select at from outbox_held_keys where destination = $2 and freed and event_key > $4
	             and (($1::bigint >> lane::int) & 1) = 1 order by event_key limit $5)`

// pollDue returns the value of Claim.NextDue, and drops the heads that operators have skipped.
func (l *lease) pollDue(ctx context.Context) (time.Duration, error) {
	l.mu.Lock()
	claimed := l.rows.claimedIDs()
	l.mu.Unlock()
	for after, limit := "", l.duePoll.nextLimit(); ; {
		var micros *int64
		var keys []string
		var heads []int64
		err := l.db.pool.QueryRow(ctx, pollDueSQL, mask(l.Lanes), l.Destination, claimed, after, limit).Scan(&micros, &keys, &heads)
		if err != nil {
			return 0, fmt.Errorf("pgstore: poll for due events of lease %d: %w", l.ID, err)
		}
		l.mu.Lock()
		l.keys.dropSkippedHeads(keys, heads)
		l.mu.Unlock()
		switch {
		case len(keys) == skippedPerQuery: // the query finds the same keys until a commit writes them
			after = keys[len(keys)-1]
		case micros == nil:
			return 0, nil
		default:
			return max(time.Duration(max(*micros, 0))*time.Microsecond, dueNow), nil
		}
	}
}
