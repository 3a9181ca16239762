-- source: https://github.com/tomorrow-one/transactional-outbox
-- publisher: Sends rows without a processing time to their topic, with their key and headers.
-- table: outbox_kafka
-- sends: 13 14 15
-- marks: processed
-- key: 7
-- topic: orders
-- origin: shop
create table outbox_kafka (id bigserial primary key, created timestamp not null, processed timestamp, topic varchar(128) not null,
    key varchar(128), value bytea not null, headers jsonb);
create index on outbox_kafka (id) where processed is null;
insert into outbox_kafka select i, created, sent, 'orders', '7', body::bytea, '{"origin":"shop"}' from seed;
