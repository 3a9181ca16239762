-- source: https://github.com/nickolayArbuzov/pixverse
-- publisher: Sends unprocessed rows with their routing key.
-- table: outbox
-- asks: key
-- sends: 13 14 15
-- marks: processed=true
-- type: Placed
-- topic: video.events
create table outbox (id serial primary key, event_type varchar not null, routing_key varchar not null, payload jsonb not null,
    processed boolean, created_at timestamptz not null default now(), updated_at timestamptz not null default now());
insert into outbox select i, 'Placed', 'video.events', body::jsonb, i <= 12, created, created from seed;
