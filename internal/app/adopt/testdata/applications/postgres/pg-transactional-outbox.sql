-- source: https://github.com/Zehelein/pg-transactional-outbox
-- publisher: Handles rows that are neither processed nor abandoned, in order within each segment.
-- table: outbox
-- asks: key
-- sends: 14 15
-- marks: processed_at
-- type: Placed
-- key: s1
-- answer: key: segment
create table outbox (id uuid primary key, aggregate_type text not null, aggregate_id text not null, message_type text not null,
    segment text, concurrency text not null default 'sequential' check (concurrency in ('sequential', 'parallel')), payload jsonb not
    null, metadata jsonb, locked_until timestamptz not null default to_timestamp(0), created_at timestamptz not null default
    clock_timestamp(), processed_at timestamptz, abandoned_at timestamptz, started_attempts smallint not null default 0,
    finished_attempts smallint not null default 0);
insert into outbox select md5(body)::uuid, 'order', i, 'Placed', 's' || i % 2, 'sequential', body::jsonb, null, coalesce(sent,
    to_timestamp(0)), created, sent, case when i = 13 then created end, case when i <= 12 then 1 when i = 13 then 5 else 0 end,
    case when i <= 12 then 1 when i = 13 then 5 else 0 end from seed;
