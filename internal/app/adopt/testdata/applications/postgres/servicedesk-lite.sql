-- source: https://github.com/k1networth/servicedesk-lite
-- publisher: Claims pending rows that are due, keyed by aggregate. It wraps the payload in an envelope, which is not modeled here.
-- table: outbox
-- asks: status.pending on_delivery
-- sends: 14 15
-- marks: status=sent
-- type: Placed
-- key: 7
create table outbox (id bigserial primary key, aggregate text not null, aggregate_id text not null, event_type text not null, payload
    jsonb not null, status text not null default 'pending', created_at timestamptz not null default now(), sent_at timestamptz,
    processing_started_at timestamptz, attempts int not null default 0, next_retry_at timestamptz not null default now(), last_error
    text, updated_at timestamptz not null default now(), event_id uuid not null unique default gen_random_uuid(), failed_at timestamptz);
create index on outbox (status, next_retry_at, created_at);
insert into outbox select i, 'ticket', '7', 'Placed', body::jsonb, case when i <= 12 then 'sent' when i = 13 then 'failed' else
    'pending' end, created, sent, null, case when i <= 12 then 1 when i = 13 then 10 else 0 end, created, case when i = 13 then
    'timeout' end, coalesce(sent, created), md5(body)::uuid, case when i = 13 then created end from seed;
