package pgstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// In these statements %[1]s is a partition. They use its indexes.
const (
	// unreadSQL reports whether a lease has yet to finish an event.
	unreadSQL = `exists (select from outbox_leases l cross join lateral (
		select from %[1]s e where e.tx_id >= pg_snapshot_xmin(l.base) and ` + openLease + ` and ` + pendingOf + `
		order by e.tx_id limit 1) unread)`

	// partitionNeededSQL reports whether an event with an id in [$1, $2) is unfinished,
	// was discarded within the period $3, or was excluded within the period $4.
	partitionNeededSQL = `select not exists (select from outbox_leases)
		or exists (select from outbox_exceptions where ` + exceptionsInRange + ` and not (state = 'DISCARDED' and $3::float8 > 0
			and greatest(created_at, due_at, last_failed) <= statement_timestamp() - $3 * interval '1 second'))
		or exists (select from outbox_journal where entry < 0 and to_id >= $1
			and settled_at > statement_timestamp() - $4::float8 * interval '1 second')
		or ` + unreadSQL + `
		or exists (select from outbox_held_keys h cross join lateral (select from %[1]s e where ` + blockedBy + ` limit 1) blocked)`

	// partitionChangedSQL reports whether an event is unread, or has committed since
	// the snapshot $1.
	partitionChangedSQL = `select ` + unreadSQL + ` or (
		select count(*) from %[1]s
		where tx_id >= pg_snapshot_xmin($1::pg_snapshot) and not pg_visible_in_snapshot(tx_id, $1::pg_snapshot)) > 0`

	exceptionsInRange = `destination = any(array(select distinct destination from outbox_leases)) and id >= $1 and id < $2`

	// olderThan is the condition that an event is older than the period $1.
	olderThan = `greatest(created_at, available_at) <= statement_timestamp() - $1 * interval '1 second'`
)

func (p partition) firstID() int64 { return max(p.from, 1) }

// findPartition returns the partition of a segment.
func (v retentionView) findPartition(ctx context.Context, name string) (part partition, oldest bool, err error) {
	_, parts, err := v.partitions(ctx)
	if err != nil {
		return part, false, err
	}
	i := slices.IndexFunc(parts, func(p partition) bool { return p.name == name && p.to != noEnd })
	if i < 0 {
		return part, false, store.ErrSegmentChanged
	}
	return parts[i], i == 0, nil
}

// partitionSegment reports whether a partition can be removed as a whole. It scans
// the partition only after the cheaper checks have passed.
func (v retentionView) partitionSegment(ctx context.Context, part partition, oldest bool, p store.Periods) (seg store.Segment, ok bool, err error) {
	err = v.q.QueryRow(ctx, `
		select bool_and(pg_has_role(relowner, 'usage')) and $2 <= (select last_value from outbox_events_id_seq)
			and ($3 or pg_relation_size($1::text::regclass) > 0)
		from pg_class where oid in ($1::text::regclass, 'outbox_events'::regclass)`, part.name, part.to, oldest).Scan(&ok)
	if err != nil || !ok {
		return seg, false, err
	}
	var lastIsOld *bool // nil if the partition is empty
	err = v.q.QueryRow(ctx, `select (select `+olderThan+` from `+part.name+` order by id desc limit 1)`, p.Published.Seconds()).Scan(&lastIsOld)
	if err != nil || lastIsOld != nil && (!*lastIsOld || part.to <= v.retention.contended.Load()) {
		return seg, false, err
	}
	if needed, err := v.partitionNeeded(ctx, part, p); err != nil || needed {
		return seg, false, err
	}
	c, err := v.scanPartition(ctx, part, p)
	return store.Segment{Partition: part.name, Events: c.events, Periods: p, Token: c.token}, c.old, err
}

func (v retentionView) partitionNeeded(ctx context.Context, part partition, p store.Periods) (needed bool, err error) {
	err = v.q.QueryRow(ctx, fmt.Sprintf(partitionNeededSQL, part.name), part.from, part.to, p.Discarded.Seconds(), p.Published.Seconds()).Scan(&needed)
	return needed, err
}

// partitionContent summarizes the events of a partition in a snapshot.
type partitionContent struct {
	snapshot string
	events   int64
	token    string
	old      bool // all are older than the period of published events
}

func (v retentionView) scanPartition(ctx context.Context, part partition, p store.Periods) (c partitionContent, err error) {
	if _, err := v.q.Exec(ctx, liftTransactionTimeout+`set local statement_timeout = '15min'`); err != nil {
		return c, err
	}
	err = v.q.QueryRow(ctx, `
		select pg_current_snapshot()::text, count(*), concat_ws(' ', count(*), count(payload), sum(id)), coalesce(bool_and(`+olderThan+`), true)
		from `+part.name, p.Published.Seconds()).Scan(&c.snapshot, &c.events, &c.token, &c.old)
	return c, err
}

// removePartition drops the oldest partition. Any other one is truncated, and is
// dropped once it is the oldest, because relays stop at a gap between partitions.
// The slow checks come before the lock that blocks writers.
func (v retentionView) removePartition(ctx context.Context, seg store.Segment) error {
	part, oldest, err := v.findPartition(ctx, seg.Partition)
	if err != nil {
		return err
	}
	c, err := v.scanPartition(ctx, part, seg.Periods)
	if err != nil {
		return err
	}
	if _, err := v.q.Exec(ctx, `select pg_advisory_xact_lock(`+retentionLock+`)`); err != nil {
		return err
	}
	needed, err := v.partitionNeeded(ctx, part, seg.Periods)
	if err != nil {
		return err
	}
	if needed || !c.old || c.token != seg.Token {
		return store.ErrSegmentChanged
	}
	if _, err := v.q.Exec(ctx, `delete from outbox_exceptions where `+exceptionsInRange, part.from, part.to); err != nil {
		return err
	}
	if err := overrideTable.DeleteRange(ctx, overrideConn(v.q), part.firstID(), part.to-1); err != nil {
		return err
	}
	remove := `truncate `
	if oldest {
		remove = `drop table `
		if _, err := v.q.Exec(ctx, `update outbox_source set first_id = greatest(first_id, $1)`, part.to); err != nil {
			return err
		}
	}
	if err := v.lockPartition(ctx, part, c.snapshot); err != nil {
		return err
	}
	_, err = v.q.Exec(ctx, remove+part.name)
	return err
}

// lockPartition blocks all access to the events, and checks that the partition
// has not changed since a snapshot. Writers queue behind the lock request, so the
// rest of the transaction has short timeouts.
func (v retentionView) lockPartition(ctx context.Context, part partition, snapshot string) error {
	_, err := v.q.Exec(ctx, `
		set local lock_timeout = `+itoa(v.retention.dropWait.Milliseconds())+`;
		set local statement_timeout = `+itoa(ctxtime.Limit(10*time.Second).Milliseconds())+`;
		set local idle_in_transaction_session_timeout = `+itoa(ctxtime.Limit(5*time.Second).Milliseconds())+`;
		lock table only outbox_events, `+part.name+` in access exclusive mode`)
	if err != nil {
		v.retention.contended.Store(max(v.retention.contended.Load(), part.to))
		return err
	}
	var changed bool
	if err := v.q.QueryRow(ctx, fmt.Sprintf(partitionChangedSQL, part.name), snapshot).Scan(&changed); err != nil {
		return err
	}
	if changed {
		return store.ErrSegmentChanged
	}
	return nil
}
