-- source: https://github.com/aabelikoff/e-commerce-order-platform
-- publisher: Sends pending and failed rows with fewer than three attempts. The event type decides the topic and the key.
-- table: outbox_events
-- asks: status.pending where on_delivery topic order
-- to: kafka://localhost:9092
-- answer: status.pending: [pending, failed]
-- answer: where: attempts < 3
-- answer: topic: {sql: "case event_type when 'order.placed' then 'orders.events' else 'orders.process' end"}
-- answer: key: {sql: "case event_type when 'order.placed' then aggregate_id::text else '' end"}
-- answer: on_delivery: {last_error: "NULL", updated_at: {sql: "now()"}}
-- sends: 14 15
-- marks: status=sent
-- type: order.process_requested
-- key: (none)
-- topic: orders.process
create type outbox_events_status_enum as enum ('pending', 'sent', 'failed');
create table outbox_events (id uuid primary key default gen_random_uuid(), aggregate_type varchar(64) not null, aggregate_id uuid
    not null, event_type varchar(128) not null, payload jsonb not null, status outbox_events_status_enum not null default 'pending',
    attempts int not null default 0, next_retry_at timestamptz, last_error text, sent_at timestamptz, created_at timestamptz not null
    default now(), updated_at timestamptz not null default now());
insert into outbox_events select gen_random_uuid(), 'order', md5(i::text)::uuid, case when i % 2 = 0 then 'order.placed' else
    'order.process_requested' end, body::jsonb, (case when i <= 12 then 'sent' when i < 15 then 'failed' else 'pending'
    end)::outbox_events_status_enum, case i when 13 then 3 when 14 then 1 else 0 end, created, case when i in (13, 14) then 'timeout'
    end, sent, created, coalesce(sent, created) from seed;
