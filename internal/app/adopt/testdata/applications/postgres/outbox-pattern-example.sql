-- source: https://github.com/rafaelslopes1/outbox-pattern-example
-- publisher: Builds the body from the columns, and sends rows with fewer than 5 failures without a key. amount is the row's number.
-- table: outbox_events
-- asks: where payload key
-- answer: on_delivery: (none)
-- answer: where: "failureCount" < 5
-- answer: payload: {sql: "json_build_object('orderId', \"orderId\", 'n', amount)"}
-- answer: key: (none)
-- sends: 14 15
-- marks: publishedAt
-- type: ORDER_PAID
-- key: (none)
create table outbox_events ("eventId" text primary key, "orderId" text not null, amount int not null, "occurredAt" timestamp(3) not null
    default current_timestamp, "publishedAt" timestamp(3), "failureCount" int not null default 0, "lastError" text, "eventType" text not null);
insert into outbox_events select md5(i::text)::uuid, md5(body)::uuid, i, created, sent, case when i = 13 then 5 else 0 end,
    case when i = 13 then 'timeout' end, 'ORDER_PAID' from seed;
