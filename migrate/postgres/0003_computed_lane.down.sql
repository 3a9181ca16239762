-- Writers queue behind a lock request that waits, so it must not wait long.
select set_config('outrider.lock_timeout', current_setting('lock_timeout'), true);
select set_config('lock_timeout', '200ms', true);

-- This only locks the view. A reader of it that arrived during the rewrite would
-- otherwise make the migration time out at the end and start again.
alter view if exists outbox_state alter column id drop default;

-- This rewrites the table, and blocks writers until it commits.
alter table outbox_events add column lane smallint not null generated always as (
    case when event_key = '' then (id & 63)::smallint
         else (('x' || left(md5(coalesce(event_key, aggregate_id)), 8))::bit(32)::bigint & 63)::smallint
    end) stored;

-- A rewritten table appears empty to older snapshots, so a relay that waited for the
-- lock would miss events. Reattaching a partition makes it read them again.
do $$
declare
    part record;
begin
    select c.oid::regclass as name, pg_get_expr(c.relpartbound, c.oid) as bounds into part
    from pg_inherits i join pg_class c on c.oid = i.inhrelid
    where i.inhparent = 'outbox_events'::regclass order by pg_relation_size(c.oid) limit 1;
    execute format('alter table outbox_events detach partition %s', part.name);
    execute format('alter table outbox_events attach partition %s %s', part.name, part.bounds);
end $$;

create or replace view outbox_state as
select l.destination, e.id, e.event_id, e.event_type, e.aggregate_type, e.aggregate_id,
    coalesce(e.event_key, e.aggregate_id) as event_key,
    case when early.yes then 'EXCLUDED'
         when x.state in ('WAITING', 'SCHEDULED') then 'PENDING'
         when x.state is not null then x.state
         when held.yes or not done.yes and not hand.yes then 'PENDING'
         when not done.yes then 'PUBLISHING'
         else 'PUBLISHED' end as state,
    case when early.yes then 'written before the destination started'
         when x.state = 'WAITING' then 'retry'
         when x.state = 'SCHEDULED' then 'due later'
         when x.state is not null then ''
         when held.yes and h.head is null then 'held behind earlier ones of its key'
         when held.yes then 'held behind ' || h.head
         when done.yes or hand.yes then ''
         when e.available_at > clock_timestamp() then 'due later'
         else 'new' end as reason,
    coalesce(x.attempts, 0) as attempts, coalesce(x.class, '') as class, coalesce(x.message, '') as message,
    e.created_at, x.last_failed, coalesce(x.due_at, e.available_at) as due_at
from outbox_events e
join outbox_leases l on ((l.lanes >> e.lane::int) & 1) = 1
left join outbox_exceptions x on x.destination = l.destination and x.id = e.id
left join outbox_held_keys h on h.destination = l.destination
    and h.event_key = coalesce(e.event_key, e.aggregate_id) and h.event_key <> ''
cross join lateral (select pg_visible_in_snapshot(e.tx_id, l.base)
    or coalesce(e.id <= l.at and pg_visible_in_snapshot(e.tx_id, l.target), false) as yes) done
cross join lateral (select h.event_key is not null and not pg_visible_in_snapshot(e.tx_id, h.base)
    and not coalesce(e.id <= h.at and pg_visible_in_snapshot(e.tx_id, h.target), false) as yes) held
cross join lateral (select exists (select from json_array_elements(l.open->'open') p
    where e.id > (p->>'from')::bigint and e.id <= (p->>'to')::bigint
      and pg_visible_in_snapshot(e.tx_id, (p->>'snap')::pg_snapshot)) as yes) hand
cross join lateral (select coalesce(x.state = 'PUBLISHED', done.yes and not held.yes) and (
    select bool_or(e.id <= j.to_id and pg_visible_in_snapshot(e.tx_id, (j.receipts->>0)::pg_snapshot)
        and not e.id <@ (j.receipts->>1)::int8multirange)
    from outbox_journal j where j.entry < 0 and j.destination = l.destination) as yes) early
union all
-- Delivery state of deleted events. The subquery runs once per row, because a
-- join might read all events.
select x.destination, x.id, x.event_id, x.event_type, '', '', x.event_key,
    case when x.state in ('WAITING', 'SCHEDULED') then 'PENDING' else x.state end,
    case x.state when 'WAITING' then 'retry' when 'SCHEDULED' then 'due later' else '' end,
    x.attempts, x.class, x.message, x.created_at, x.last_failed, x.due_at
from (select distinct destination from outbox_leases) l
join outbox_exceptions x on x.destination = l.destination
where (select e.id from outbox_events e where e.id = x.id) is null;

drop function lane(outbox_events);

select set_config('lock_timeout', saved, true) from current_setting('outrider.lock_timeout') saved where saved <> '';
