-- source: https://github.com/yyykkk32093/schedy
-- publisher: Dispatches due PENDING rows by routing key. FAILED is final.
-- table: outbox_events
-- asks: status.pending type order
-- sends: 14 15
-- marks: status=PUBLISHED
-- type: Placed
-- key: 7
-- topic: audit.log
create table outbox_events (id text primary key, idempotency_key text not null unique, aggregate_id text not null, event_name text
    not null, event_type text not null, routing_key text not null, payload jsonb not null, occurred_at timestamp(3) not null,
    published_at timestamp(3), status text not null default 'PENDING', retry_count int not null default 0, next_retry_at
    timestamp(3) not null default now());
create index on outbox_events (status, next_retry_at);
insert into outbox_events select md5(body), i, '7', 'OrderPlacedEvent', 'Placed', 'audit.log', body::jsonb, created, sent, case
    when i <= 12 then 'PUBLISHED' when i = 13 then 'FAILED' else 'PENDING' end, case when i = 13 then 4 else 0 end, created from
    seed;
