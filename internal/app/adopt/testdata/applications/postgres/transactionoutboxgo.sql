-- source: https://github.com/alonso-machado/TransactionOutboxGo
-- publisher: Sends NEW and RETRYING rows that are due.
-- table: order_outbox
-- asks: status.pending topic
-- sends: 13 14 15
-- marks: status=PUBLISHED
-- type: Placed
create table order_outbox (id uuid primary key, idempotency_key text not null unique, aggregate_type text not null default
    'order', http_method text, route text, payload jsonb, headers jsonb, status text default 'NEW', retry_count int default 0,
    last_error text, created_at timestamptz, published_at timestamptz, next_retry_at timestamptz, event_type text not null,
    event_subtype text not null);
create index on order_outbox (status);
create index on order_outbox (created_at, id) where status in ('NEW', 'RETRYING');
insert into order_outbox select md5(body)::uuid, md5(body), 'order', 'POST', '/orders', body::jsonb, '{}', case when i <= 12 then
    'PUBLISHED' when i = 13 then 'RETRYING' else 'NEW' end, case when i = 13 then 1 else 0 end, case when i = 13 then 'timeout'
    else null end, created, sent, case when i = 13 then created else null end, 'Placed', 'Online' from seed;
