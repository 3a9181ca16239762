-- source: https://github.com/anelivaldes-tw/message-relay
-- publisher: Sends an object of the columns while sent is 0. state belongs to the order. The body is simplified.
-- table: Outboxes
-- asks: status.column where on_delivery payload key
-- answer: status.column: sent
-- answer: payload: {sql: "json_object('state', state, 'n', orderTotal)"}
-- sends: 13 14 15
-- marks: sent=1
-- key: (none)
create table Outboxes (id int auto_increment primary key, state enum('PENDING','APPROVED','REJECTED'), orderTotal int, customerId
    varchar(255), orderId varchar(255), sent int, createdAt datetime not null, updatedAt datetime not null);
insert into Outboxes select i, elt(i % 3 + 1, 'PENDING', 'APPROVED', 'REJECTED'), i, i % 4, i div 2, i <= 12, created,
    coalesce(sent, created) from seed;
