drop trigger if exists outbox_journal_keep_start;
drop view if exists outbox_state;
create view outbox_state as
select d.destination, e.id, e.event_id, e.event_type, e.aggregate_type, e.aggregate_id,
    coalesce(e.event_key, e.aggregate_id) as event_key,
    case when x.state in ('WAITING', 'SCHEDULED') then 'PENDING'
         when x.state is not null then x.state
         when h.at is not null and e.id <= h.in_hand_to then 'PUBLISHING'
         when h.at is not null then 'PENDING'
         when e.id <= d.low then 'PUBLISHED'
         when d.leases > 1 and e.id <= d.high then 'UNKNOWN'
         when e.id <= d.high then 'PUBLISHING'
         else 'PENDING' end as state,
    case when x.state = 'WAITING' then 'retry'
         when x.state = 'SCHEDULED' then 'due later'
         when x.state is not null or h.at is not null and e.id <= h.in_hand_to then ''
         when h.at is not null and h.head is null then 'held behind earlier ones of its key'
         when h.at is not null then 'held behind ' || h.head
         when e.id > d.high then 'new'
         else '' end as reason,
    coalesce(x.attempts, 0) as attempts, coalesce(x.class, '') as class, coalesce(x.message, '') as message,
    e.created_at, x.last_failed, coalesce(x.due_at, e.available_at) as due_at
from outbox_events e
cross join (select destination, count(*) as leases, min(base) as low,
        max(max(base, (select coalesce(max(json_extract(p.value, '$.to')), 0) from json_each(open, '$.open') p))) as high
    from outbox_leases group by destination) d
left join outbox_exceptions x on x.destination = d.destination and x.id = e.id
left join outbox_held_keys h on h.destination = d.destination and h.event_key = coalesce(e.event_key, e.aggregate_id)
    and h.event_key <> '' and h.joined = 0 and e.id > h.at;
