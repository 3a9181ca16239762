-- source: https://github.com/kkyuny/concert_service
-- publisher: Sends INIT rows without a key.
-- table: payment_outbox
-- asks: on_delivery
-- sends: 13 14 15
-- marks: status=PUBLISHED
create table payment_outbox (id bigint auto_increment primary key, message varchar(255), status varchar(255), create_date
    datetime(6), update_date datetime(6));
insert into payment_outbox select i, body, if(i <= 12, 'PUBLISHED', 'INIT'), created, sent from seed;
