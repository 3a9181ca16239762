-- source: https://github.com/limhyejinimagine/card_application
-- publisher: Sends NEW rows. The type is the topic.
-- table: outbox_event
-- sends: 13 14 15
-- marks: status=SENT
-- type: Placed
create table outbox_event (id bigint auto_increment primary key, aggregate_type varchar(255) not null, aggregate_id varchar(255)
    not null, type varchar(100) not null, payload text not null, status varchar(50) not null, created_at datetime(6) default
    now(6));
insert into outbox_event select i, 'card', '7', 'Placed', body, if(i <= 12, 'SENT', 'NEW'), created from seed;
