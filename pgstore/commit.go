package pgstore

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/store"
)

// Commit implements store.Session.
func (ses *session) Commit(ctx context.Context, p store.CommitParams) (err error) {
	defer ses.db.explain(&err)
	l := ses.leases.Get(p.Lease)
	if l == nil {
		return store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	if l.writes.AlreadyCommitted(p) {
		return nil
	}
	return l.commit(ctx, p, p)
}

// flush commits what the relay does not: empty claims, rejoined keys and the position of an idle
// lease. needed is optional, and is called with mu held when no other write is in progress.
func (l *lease) flush(ctx context.Context, needed func() bool) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	skip := needed != nil && !needed()
	l.mu.Unlock()
	if skip {
		return nil
	}
	return l.commit(ctx, store.CommitParams{Lease: l.Lease}, store.CommitParams{})
}

// commit writes c. repeatable is the call that the relay may repeat, if any. The caller holds writing.
func (l *lease) commit(ctx context.Context, c, repeatable store.CommitParams) error {
	l.mu.Lock()
	p := newPlan(&l.leaseState)
	err := p.build(c)
	l.mu.Unlock()
	if err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	w := &storekit.Write{Params: repeatable, Apply: l.locked(p.apply)}
	return l.db.deliveryLog.Commit(ctx, overrideConn(l.db.pool), c, func(records []deliverylog.Record) error {
		l.mu.Lock()
		b, err := p.statements(&l.fence, records)
		l.mu.Unlock()
		if err != nil {
			return err
		}
		return l.write(ctx, w, b)
	})
}

// locked returns a function that calls f with mu held.
func (l *lease) locked(f func()) func() {
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		f()
	}
}

// statements returns the batch for fence.write.
func (p *plan) statements(l *fence, deliveries []deliverylog.Record) (*pgx.Batch, error) {
	args, err := p.leaseArguments(l, deliveries)
	if err != nil {
		return nil, err
	}
	var b pgx.Batch
	if len(deliveries) > 0 {
		b.Queue(recordingLeaseSQL, args...)
	} else {
		b.Queue(leaseSQL, args...)
	}
	p.writeStateRows(l, &b)
	p.writeKeys(l, &b)
	if p.isolated != nil {
		p.isolated.putIsolated(&b)
	}
	return &b, nil
}

// leaseArguments returns the parameters of leaseSQL, or with deliveries those of recordingLeaseSQL.
func (p *plan) leaseArguments(l *fence, deliveries []deliverylog.Record) ([]any, error) {
	open, err := json.Marshal(p.claims.unsettled(p.started))
	if err != nil {
		return nil, err
	}
	journal, err := json.Marshal(p.journal)
	pos := &p.done
	args := []any{l.ID, l.Epoch, l.writes.Count(), pos.base.text, pos.target.textOrNull(), pos.at, pos.top, pos.hi, pos.page,
		open, l.ttl.Microseconds(), journal, l.run}
	if err != nil || len(deliveries) == 0 {
		return args, err
	}
	records, err := json.Marshal(deliveries)
	return append(args, records), err
}

// leaseSQL writes the position, the open pages and the journal. It returns a row unless it is fenced.
var leaseSQL = `with ` + leaseWrites("$10", "") + `
	select from l`

// ownedSQL is the condition on the row of a lease for which leaseArguments are valid.
var ownedSQL = `lease = $1 and epoch = $2 and writes = $3 and gen = $3::bigint >> 5 and ` + sameRun("$13")

// leaseWrites returns WITH queries. open is the expression for that column, and condition is appended to ownedSQL.
func leaseWrites(open, condition string) string {
	return `
	l as (
		update outbox_leases set writes = writes + 1, base = $4::pg_snapshot, target = $5::pg_snapshot,
			at = $6, top = $7, hi = $8, page = greatest(page, $9), open = ` + open + `,
			expires_at = clock_timestamp() + $11 * interval '1 microsecond'
		where ` + ownedSQL + condition + `
		returning lease, lanes, destination, epoch, owner),
	j as (
		insert into outbox_journal (destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, receipts)
		select l.destination, l.lease, l.lanes, l.epoch, l.owner, r.kind, r."from", r."to", r.records, r.published, r.receipts
		from l, json_to_recordset($12) as r(kind text, "from" bigint, "to" bigint, records int, published int, receipts json))`
}

// named selects the delivery state rows with the IDs $5, as x. It is a join, because many rows can
// appear before the table is analyzed, and the planner would then compare each with the whole array.
const named = `(select unnest($5::bigint[]) as n order by 1) ids where ` + fenced + ` and x.destination = $4 and x.id = ids.n`

func (p *plan) writeStateRows(l *fence, b *pgx.Batch) {
	if len(p.put) > 0 {
		l.putStateRows(b, p.put)
	}
	if len(p.drop) > 0 {
		l.queue(b, `delete from outbox_exceptions x using `+named+` and not pass`, p.drop)
	}
	// A rebased row remains until the position has passed its event.
	if kept := slices.DeleteFunc(slices.Clone(p.drop), func(id int64) bool { return !p.state.rows.rebased.has(id) }); len(kept) > 0 {
		l.queue(b, `update outbox_exceptions x set state = 'PUBLISHED' from `+named+` and pass`, kept)
	}
	if len(p.rebased) > 0 {
		l.queue(b, `delete from outbox_exceptions x using `+named+` and pass and state = 'PUBLISHED'`, p.rebased)
		l.queue(b, `update outbox_exceptions x set pass = false from `+named+` and pass`, p.rebased)
	}
}

func (p *plan) writeKeys(l *fence, b *pgx.Batch) {
	if len(p.rejoined) > 0 {
		l.queue(b, `delete from outbox_held_keys where `+fenced+` and destination = $4 and event_key = any($5)`, p.rejoined)
	}
	for _, k := range p.keys {
		l.putKey(b, k, lowest(k.lowestSkipped(), p.skipped[k.key]), k.claimed)
	}
	var keys []string
	var lows []int64
	for key, id := range p.skipped {
		if k := p.state.keys.get(key); k != nil && p.keys[key] == nil && lowest(k.lowestSkipped(), id) != k.lowestSkipped() {
			keys, lows = append(keys, key), append(lows, id)
		}
	}
	if len(keys) > 0 {
		l.queue(b, `
			update outbox_held_keys h set low = least(h.low, r.low)
			from unnest($5::text[], $6::bigint[]) as r(key, low)
			where `+fenced+` and h.destination = $4 and h.event_key = r.key`, keys, lows)
	}
}

// putIsolated makes a crash count against the claim's record. Before its start, a crash does not.
func (d *dueClaim) putIsolated(b *pgx.Batch) {
	l := d.l
	for _, id := range d.heads {
		l.queue(b, `update outbox_exceptions set alone = true where `+fenced+` and destination = $4 and id = $5`, id)
	}
	for _, dr := range d.drains {
		l.queue(b, `update outbox_held_keys set alone = true where `+fenced+` and destination = $4 and event_key = $5`, dr.key)
	}
}

func (l *fence) putStateRows(b *pgx.Batch, rows map[int64]storekit.DeliveryState) {
	n := len(rows)
	ids, lanes, attempts := make([]int64, 0, n), make([]int32, 0, n), make([]int32, 0, n)
	keys, events, types, states := make([]string, 0, n), make([]string, 0, n), make([]string, 0, n), make([]string, 0, n)
	classes, messages := make([]string, 0, n), make([]string, 0, n)
	dues, waited := make([]int64, 0, n), make([]int64, 0, n)
	ats, starts := make([]*time.Time, 0, n), make([]int32, 0, n)
	created, failures := make([]time.Time, 0, n), make([]bool, 0, n)
	for id, e := range rows {
		ids, lanes, attempts = append(ids, id), append(lanes, int32(e.Record.Lane)), append(attempts, int32(e.Attempts))
		keys, events, types = append(keys, e.Record.Key), append(events, e.Record.ID), append(types, e.Record.Type)
		states, classes, messages = append(states, e.State), append(classes, e.Class), append(messages, e.Message)
		dues, waited = append(dues, e.DueIn.Microseconds()), append(waited, e.Waited.Microseconds())
		var at *time.Time
		if !e.DueAt.IsZero() {
			at = &e.DueAt
		}
		ats, starts = append(ats, at), append(starts, int32(e.Record.Starts))
		created, failures = append(created, e.Record.CreatedAt), append(failures, e.NewFailure)
	}
	keepsError := `excluded.last_failed is null or x.message <> '' and ` + cause.IsReleaseSQL(`excluded.class`, `excluded.message`)
	b.Queue(`
		insert into outbox_exceptions as x (destination, id, lane, event_key, event_id, event_type, state, due_at,
			attempts, class, message, created_at, waited, starts, last_failed)
		select $17, r.id, r.lane, r.key, r.event::uuid, r.type, r.state,
			coalesce(r.at, clock_timestamp() + r.due * interval '1 microsecond'),
			r.attempts, r.class, r.message, r.created,
			r.waited, r.starts, case when r.failure then clock_timestamp() end
		from unnest($4::bigint[], $5::int[], $6::text[], $7::text[], $8::text[], $9::text[], $10::timestamptz[],
			$11::bigint[], $12::int[], $13::text[], $14::text[], $15::timestamptz[], $16::bool[], $18::bigint[], $19::int[])
			as r(id, lane, key, event, type, state, at, due, attempts, class, message, created, failure, waited, starts)
		where `+fenced+`
		on conflict (destination, id) do update set state = excluded.state, due_at = excluded.due_at,
			attempts = excluded.attempts, waited = excluded.waited, together = 0, alone = false,
			class = case when `+keepsError+` then x.class else excluded.class end,
			message = case when `+keepsError+` then x.message else excluded.message end,
			last_failed = case when `+keepsError+` then x.last_failed else excluded.last_failed end`,
		l.ID, l.Epoch, l.writes.Count()+1, ids, lanes, keys, events, types, states, ats, dues, attempts,
		classes, messages, created, failures, l.Destination, waited, starts)
}

func (l *fence) putKey(b *pgx.Batch, k *blockedKey, low int64, claimed int) {
	l.queue(b, putKeySQL, k.key, k.lane, k.head, k.base.text, k.target.textOrNull(), k.at, low, claimed, k.starts, k.batchSize, k.suspects)
}

// putKeySQL writes a blocked key. It does not restore a head that an operator has skipped, either
// since the key was read or while the statement waits for its row.
const putKeySQL = `
	insert into outbox_held_keys as h (destination, event_key, lane, head, base, target, at, low, in_hand, starts, together, suspects, freed)
	select $4, $5, $6::smallint, case when x.stands then nullif($7::bigint, 0) end, $8::pg_snapshot, $9::pg_snapshot,
		case when x.stands then $10::bigint else greatest($10::bigint, $7::bigint) end, nullif($11::bigint, 0),
		$12::int, $13::int, $14::int, $15::int, not x.stands
	from (select $7::bigint = 0 or exists (select from outbox_exceptions where destination = $4 and id = $7::bigint
		and state in ('WAITING', 'PUBLISHING', 'FAILED')) as stands) x
	where ` + fenced + `
	on conflict (destination, event_key) do update set
		head = case when ` + headSkipped + ` then null else excluded.head end,
		at = case when ` + headSkipped + ` then h.at else excluded.at end,
		freed = excluded.freed or ` + headSkipped + `,
		base = excluded.base, target = excluded.target, low = excluded.low, in_hand = excluded.in_hand,
		starts = excluded.starts, together = excluded.together, suspects = excluded.suspects, alone = false`

const headSkipped = `(h.freed and h.at is not distinct from excluded.head)`
