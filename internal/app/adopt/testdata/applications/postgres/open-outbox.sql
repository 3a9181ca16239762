-- source: https://github.com/open-outbox/relay
-- publisher: Claims PENDING rows that are available, keyed by partition key. The type is the topic.
-- table: openoutbox_events
-- sends: 14 15
-- marks: status=DELIVERED
-- type: Placed
-- key: 7
-- origin: shop
-- asks: on_delivery order
create table openoutbox_events (event_id uuid primary key, event_type text not null, partition_key text, payload bytea not null,
    headers jsonb not null default '{}', status text not null default 'PENDING' check (status in ('PENDING', 'DELIVERING',
    'DELIVERED', 'DEAD')), attempts int not null default 0, last_error text, available_at timestamptz not null default now(),
    locked_by text, locked_at timestamptz, delivered_at timestamptz, created_at timestamptz not null default now(), updated_at
    timestamptz not null default now());
insert into openoutbox_events select md5(body)::uuid, 'Placed', '7', body::bytea, '{"origin":"shop"}', case when i <= 12 then
    'DELIVERED' when i = 13 then 'DEAD' else 'PENDING' end, case when i = 13 then 5 else 0 end, case when i = 13 then 'timeout' end,
    created, null, null, sent, created, coalesce(sent, created) from seed;
