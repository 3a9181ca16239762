-- source: https://github.com/JiheeOh/concertReserv
-- publisher: Sends INIT rows. It builds the message from payment_id, and never writes the message column.
-- table: payment_outbox
-- asks: payload key
-- sends: 13 14 15
-- marks: status=COMPLETED
-- answer: payload: {sql: "json_object('n', cast(right(payment_id, 2) as unsigned))"}
create table payment_outbox (event_id binary(16) primary key, message varchar(255), status varchar(255), payment_id binary(16),
    event_create_dt datetime(6), event_completed_dt datetime(6), retry bigint default 0, key (payment_id));
insert into payment_outbox select lpad(i, 16, 'e'), null, if(i <= 12, 'COMPLETED', 'INIT'), lpad(i, 16, 'p'), created, sent, 0
    from seed;
