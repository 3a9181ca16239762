package pgstore

import (
	"context"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// Conditions on the event e and the destination $4. They match what unreadStatusSQL and
// blockedStatusSQL count.
const (
	isUnread = `(e.available_at is null or e.available_at <= clock_timestamp())
		and exists (select from outbox_leases l where l.destination = $4 and ` + openLease + ` and ` + pendingOf + ` offset 0)`
	isBlocked = `e.event_key is distinct from '' and exists (
		select from outbox_held_keys h join outbox_leases l on l.destination = h.destination and ((l.lanes >> h.lane::int) & 1) = 1
		where h.destination = $4 and h.event_key = coalesce(e.event_key, e.aggregate_id) and e.id > ` + beforeSuccessors + `
		  and not pg_visible_in_snapshot(e.tx_id, h.base)
		  and not (h.target is not null and e.id <= h.at and pg_visible_in_snapshot(e.tx_id, h.target))
		  and not (` + pendingOf + `) and ` + expiry.UnmarkedSQL + `
		  and not exists (select from outbox_exceptions x where x.destination = h.destination and x.id = e.id offset 0) offset 0)`
)

// backlog is what Status has counted of a destination's pending events, each up to countCap + 1.
type backlog struct {
	unread, inHand, blocked, blockedKeys int64
}

// countPending estimates the parts of a backlog that exceed the cap.
func (v view) countPending(ctx context.Context, name string, b backlog) (store.Count, error) {
	manyUnread, manyBlocked := b.unread > countCap, b.blocked > countCap || b.blockedKeys > countCap
	if manyUnread {
		n, err := v.estimate(ctx, name, isUnread, firstUnreadSQL, []string{name}, countCap)
		if err != nil {
			return store.Count{}, err
		}
		b.unread = max(b.unread, n)
	}
	if manyBlocked {
		n, err := v.estimate(ctx, name, isBlocked, `select coalesce(min(`+beforeSuccessors+`), 0) from outbox_held_keys h where destination = $1`, name)
		if err != nil {
			return store.Count{}, err
		}
		b.blocked = max(b.blocked, n)
	}
	sampled := manyUnread || manyBlocked
	return store.Count{N: max(0, b.unread-b.inHand) + b.blocked, Estimate: sampled, Approximate: sampled}, nil
}

// estimate samples the events that satisfy a condition, from the ID that the query first returns.
func (v view) estimate(ctx context.Context, name, condition, first string, args ...any) (int64, error) {
	var from int64
	if err := v.q.QueryRow(ctx, first, args...).Scan(&from); err != nil {
		return 0, err
	}
	return streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (s streamscan.Sample, err error) {
		err = v.q.QueryRow(ctx, `
			select count(*), count(*) filter (where matches), coalesce(min(id), 0), coalesce(max(id), 0),
				coalesce((select max(id) from outbox_events where id between $1 and $2), 0)
			from (select e.id, `+condition+` as matches from outbox_events e where e.id between $1 and $2 order by e.id limit $3) sample`,
			from, to, limit, name).Scan(&s.Rows, &s.Matches, &s.First, &s.Last, &s.Highest)
		return s, err
	}, from)
}
