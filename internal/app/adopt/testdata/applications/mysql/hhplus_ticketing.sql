-- source: https://github.com/jameskim9509/hhplus_ticketing
-- publisher: Sends INIT rows that are five minutes old. It serializes the key with LongSerializer.
-- table: outbox
-- asks: key
-- file: where min_age on_delivery key_format
-- answer: key: key_name
-- answer: key_format: int64
-- marks: status=PUBLISHED
-- key: 100
create table outbox (outbox_id bigint auto_increment primary key, created_at datetime(6), key_name bigint, reservation_id bigint,
    payload varchar(255), status enum('INIT','PUBLISHED'));
insert into outbox select i, created, 100 + i % 5, 700 + i, body, if(i <= 12, 'PUBLISHED', 'INIT') from seed;
