-- source: https://github.com/alicanli1995/clean-hexagonal-architecture-kafka-saga-outbox
-- publisher: Sends rows whose outbox status is STARTED, keyed by saga.
-- table: payment_outbox
-- asks: status.pending where on_delivery key
-- sends: 14 15
-- marks: outbox_status=COMPLETED
-- type: Placed
-- key: 00000000-0000-0000-0000-000000000015
-- answer: status.pending: STARTED
-- answer: key: saga_id
create type progress as enum ('STARTED', 'COMPLETED', 'FAILED');
create type saga as enum ('STARTED', 'SUCCEEDED', 'COMPENSATING');
create type purchase as enum ('PENDING', 'PAID');
create table payment_outbox (id uuid primary key, saga_id uuid not null, created_at timestamptz not null, processed_at
    timestamptz, type varchar not null, payload jsonb not null, outbox_status progress not null, saga_status saga not null,
    order_status purchase not null, version int not null, unique (type, saga_id, saga_status));
create index on payment_outbox (type, outbox_status, saga_status);
insert into payment_outbox select md5(body)::uuid, lpad(i::text, 32, '0')::uuid, created, sent, 'Placed', body::jsonb, case when i
    <= 12 then 'COMPLETED' when i = 13 then 'FAILED' else 'STARTED' end::progress, case when i <= 12 then 'SUCCEEDED' when i = 13
    then 'STARTED' else 'STARTED' end::saga, case when i <= 12 then 'PAID' when i = 13 then 'PENDING' else 'PENDING'
    end::purchase, case when i <= 12 then 2 when i = 13 then 1 else 0 end from seed;
