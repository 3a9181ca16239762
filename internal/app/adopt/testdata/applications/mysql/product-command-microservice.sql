-- source: https://github.com/tamitkumar/product-command-microservice
-- publisher: The key is the event type in the payload, not aggregate_id.
-- table: product_outbox
-- asks: type
-- answer: key: {sql: "json_unquote(json_extract(payload, '$.event_type'))"}
-- sends: 13 14 15
-- marks: processed=true
-- key: CREATE_EVENT
create table product_outbox (id bigint auto_increment primary key, aggregate_id varchar(255) not null, created_at datetime(6) not
    null, payload varchar(255), processed bit(1));
insert into product_outbox select i, 'P-7', created, concat('{"n":', i, ',"event_type":"CREATE_EVENT"}'), i <= 12 from seed;
