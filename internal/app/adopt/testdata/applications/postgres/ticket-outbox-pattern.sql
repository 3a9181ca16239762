-- source: https://github.com/DejaGianelli/outbox-pattern
-- publisher: Translates channel into the name of a queue, sends without a key, and deletes the row.
-- table: outbox
-- to: kafka://localhost:9092
-- asks: delivered topic
-- answer: topic: {sql: "case channel when 'TICKET_EVENT' then 'TicketEvent.fifo' else 'PushNotification.fifo' end"}
-- sends: 13 14 15
-- marks: nothing
-- key: (none)
-- topic: TicketEvent.fifo
create table outbox (id serial primary key, channel varchar(32) not null, payload json not null, occurred_at_utc timestamp not null
    default current_timestamp);
insert into outbox select i, case when i = 14 then 'PUSH_NOTIFICATION' else 'TICKET_EVENT' end, body::json, created from seed where i > 12;
