-- source: https://github.com/AFK068/designing-software-cw3
-- publisher: Sends unprocessed rows. It takes the key from a field of the payload.
-- table: outbox
-- sends: 13 14 15
-- marks: processed=true
-- key: 7
-- asks: key order
-- answer: key: {sql: "payload ->> 'user_id'"}
create table outbox (id uuid primary key default gen_random_uuid(), payload jsonb not null, created_at timestamp not null default
    now(), processed boolean not null default false);
insert into outbox select md5(body)::uuid, body::jsonb || '{"user_id":"7"}', created, i <= 12 from seed;
