-- optional
-- changes: view outbox_state

-- The state of each event for each destination. Filter it by id or event_key. SQL cannot
-- compute an event's lane, so while the leases of a destination are at different positions,
-- the events between them are UNKNOWN. Times are microseconds since 1970.
create or replace sql security invoker view outbox_state as
select convert(s.destination using utf8mb4) as destination, s.id,
    lower(insert(insert(insert(insert(s.event_id, 21, 0, '-'), 17, 0, '-'), 13, 0, '-'), 9, 0, '-')) as event_id,
    s.event_type, s.aggregate_type, s.aggregate_id, s.event_key,
    case when s.stored_state in ('WAITING', 'SCHEDULED') then 'PENDING'
         when s.stored_state is not null then s.stored_state
         when s.converted and s.frozen then 'PUBLISHED'
         when s.position <= s.start or s.erased and (s.unlisted or s.frozen and not s.marked) then 'EXCLUDED'
         when s.reinserted then 'PUBLISHED'
         when s.position is null then 'PENDING'
         when s.joined = 0 and s.position > s.key_at then if(s.position <= s.in_hand_to, 'PUBLISHING', 'PENDING')
         when s.position <= s.low or s.position <= greatest(s.key_at, s.joined) then 'PUBLISHED'
         when s.position > s.high then 'PENDING'
         when s.leases > 1 then 'UNKNOWN'
         when s.scheduled then 'PENDING'
         else 'PUBLISHING' end as state,
    case when s.stored_state = 'WAITING' and s.due_at is not null then 'retry'
         when s.stored_state = 'SCHEDULED' and s.scheduled then 'due later'
         when s.stored_state in ('WAITING', 'SCHEDULED') then if(s.joined = 0 and s.head <> s.id, concat('held behind ', s.head), 'new')
         when s.stored_state is not null or s.converted and s.frozen then ''
         when s.position <= s.start then 'written before the destination started'
         when s.erased and (s.unlisted or s.frozen and not s.marked) then 'its payload was erased before the destination started'
         when s.reinserted or s.position <= s.in_hand_to or s.position <= greatest(s.key_at, s.joined) then ''
         when s.position <= s.low and coalesce(s.joined, 1) > 0 then ''
         when s.scheduled then 'due later'
         when s.joined = 0 then coalesce(concat('held behind ', s.head), 'new')
         when s.position <= s.high then ''
         else 'new' end as reason,
    s.attempts, s.class, s.message, s.created_at, s.last_failed, coalesce(s.due_at, s.available_at) as due_at
from (
    select d.destination, d.leases, d.low, d.high, e.id, e.event_type, e.aggregate_type, e.aggregate_id, e.available_at,
        e.order_key as event_key,
        -- An event without an ID has one that is derived from its row ID.
        coalesce(hex(e.event_id), concat(lpad(hex(n.number >> 7 << 16 | 32768 | (n.number << 5) & 4095), 16, '0'), hex(1 << 63 | e.id))) as event_id,
        cast(unix_timestamp(e.created_at) * 1000000 as signed) as created_at,
        e.available_at > timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6)) as scheduled,
        case when e.id <= o.high and g.first_id is null and y.id is null then coalesce(l.position, e.id * 65536) end as position,
        case when i.first_id is null then j.to_id end as start,
        d.destination = cast(o.converted as binary) as converted,
        e.state <> 'PENDING' as frozen,
        -- Erasure and reinsertion record the destinations concerned in the content type.
        e.content_type like 'outrider-erased:%' as erased,
        e.content_type regexp '^(outrider-erased:)?outrider-reinserted:' as reinserted,
        e.content_type like 'outrider-%outrider-for=%' as marked,
        e.content_type like 'outrider-%outrider-for=%' and substring_index(e.content_type, 'outrider-for=', 2)
            not regexp concat('outrider-for=([0-9a-f]+,)*', lower(hex(d.destination)), '([^0-9a-f]|$)') as unlisted,
        x.state as stored_state, x.due_at, x.last_failed,
        coalesce(x.attempts, 0) as attempts, coalesce(x.class, '') as class, coalesce(x.message, '') as message,
        h.head, h.at as key_at, h.joined, if(h.in_hand > 0, h.in_hand_to, 0) as in_hand_to
    from outbox_events e
    cross join (select destination, count(*) as leases, min(base) as low, max(greatest(base, coalesce(cast(json_extract(open,
            concat('$.open[', greatest(json_length(open, '$.open') - 1, 0), '].to')) as signed), 0))) as high
        from outbox_stream_leases group by destination) d
    left join outbox_stream o on o.singleton = 1
    left join outbox_sources n on n.source = 'outbox_events'
    left join outbox_stream_late l on l.id = e.id
    left join outbox_stream_strays y on y.id = e.id
    left join outbox_stream_gaps g on e.id between g.first_id and g.last_id and (g.step = 0 or (e.id - g.first_id + 1) % g.step <> 0)
    left join outbox_stream_exceptions x on x.destination = d.destination and x.id = e.id
    left join outbox_stream_held_keys h on h.destination = d.destination and h.key_hash = unhex(sha2(e.order_key, 256))
    left join (select destination, max(to_id) as to_id, max(receipts) as receipts
        from outbox_stream_journal where entry < 0 group by destination) j on j.destination = d.destination
    left join json_table(j.receipts, '$[*]' columns (first_id bigint path '$[0]', last_id bigint path '$[1]')) i
        on e.id between i.first_id and i.last_id
) s
where not (s.reinserted and s.unlisted);
