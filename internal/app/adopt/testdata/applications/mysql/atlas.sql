-- source: https://github.com/andy221166/atlas
-- publisher: Sends PENDING rows to their destination. FAILED is final.
-- table: outbox_message
-- asks: status.pending
-- sends: 14 15
-- marks: status=PROCESSED
-- type: Placed
-- key: 7
-- topic: orders
create table outbox_message (id bigint auto_increment primary key, message_payload text not null, message_class varchar(255) not
    null, message_key varchar(255) not null, destination varchar(255) not null, status varchar(20) not null, processed_at
    datetime, error text, retries tinyint default 0, created_at datetime not null default now(), updated_at datetime default now()
    on update now());
insert into outbox_message select i, body, 'Placed', '7', 'orders', case when i <= 12 then 'PROCESSED' when i = 13 then 'FAILED'
    else 'PENDING' end, sent, case when i = 13 then 'timeout' else null end, case when i = 13 then 3 else 0 end, created, created
    from seed;
