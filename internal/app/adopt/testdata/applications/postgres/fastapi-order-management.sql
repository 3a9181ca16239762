-- source: https://github.com/ibras0696/fastapi-order-management
-- publisher: Sends due PENDING and PROCESSING rows, without a key and without a limit on attempts.
-- table: outbox_events
-- asks: status.pending
-- answer: key: (none)
-- answer: on_delivery: {last_error: "NULL"}
-- sends: 13 14 15
-- marks: status=PUBLISHED
-- key: (none)
create table outbox_events (id serial primary key, event_type varchar(64) not null, aggregate_id varchar(64) not null, payload json
    not null, status varchar(16) not null default 'PENDING', attempts int not null default 0, next_attempt_at timestamptz not null
    default current_timestamp, last_error text, created_at timestamptz not null default current_timestamp, published_at timestamptz);
insert into outbox_events select i, 'new_order', i, body::json, case when i <= 12 then 'PUBLISHED' when i = 13 then 'PROCESSING' else
    'PENDING' end, case i when 14 then 12 else 0 end, created, case i when 14 then 'refused' end, created, sent from seed;
