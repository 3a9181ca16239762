-- source: https://github.com/deroldo/outbox-pattern-processor
-- publisher: Sends unprocessed rows that are due and have attempts left, in order within each partition.
-- table: outbox
-- sends: 14 15
-- marks: processed_at
-- key: 00000000-0000-0000-0000-000000000007
-- origin: shop
-- asks: where on_delivery order
create table outbox (idempotent_key uuid primary key, partition_key uuid not null, destinations jsonb not null, headers jsonb,
    payload text not null, attempts int not null default 0, created_at timestamptz not null default now(), process_after timestamptz
    not null default now(), processed_at timestamptz);
insert into outbox select md5(body)::uuid, lpad('7', 32, '0')::uuid, '[{"queue_url":"orders"}]', '{"origin":"shop"}', body, case when
    i <= 12 then 1 when i = 13 then 10 else 0 end, created, created, sent from seed;
