-- source: https://github.com/AleksK1NG/Transactional_Outbox_with_Spring_and_Kotlin
-- publisher: Sends every row, and deletes it.
-- table: outbox_table
-- sends: 13 14 15
-- marks: nothing
-- type: Placed
-- key: 7
-- asks: delivered
-- answer: delivered: delete
create table outbox_table (event_id uuid primary key, event_type varchar(250) not null, aggregate_id varchar(250) not null,
    version serial, data bytea, timestamp timestamptz not null default now());
insert into outbox_table select md5(body)::uuid, 'Placed', '7', i, body::bytea, created from seed where i > 12;
