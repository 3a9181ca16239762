-- source: https://github.com/Singh-Devesh37/transactional-outbox
-- publisher: Sends PENDING rows, and never polls RETRY rows.
-- table: outbox_event
-- asks: status.pending on_delivery
-- file: status.pending where min_age on_delivery
-- answer: status.pending: PENDING
-- answer: key: {sql: "aggregate_type || ':' || aggregate_id"}
-- sends: 14 15
-- marks: status=SENT
-- key: order:o15
create table outbox_event (id serial primary key, aggregate_id text not null, aggregate_type text not null, event_type text not null,
    payload jsonb not null, status text not null default 'PENDING', retries int not null default 0, last_error text,
    next_attempt_at timestamptz default now(), sent_at timestamptz, dlq_at timestamptz, created timestamptz default now(),
    updated timestamptz default now());
insert into outbox_event select i, 'o' || i, 'order', 'OrderCreated', body::jsonb,
    case when i <= 12 then 'SENT' when i = 13 then 'RETRY' else 'PENDING' end, (i = 13)::int, null, created, sent, null, created,
    coalesce(sent, created) from seed;
