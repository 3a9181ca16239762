-- source: https://github.com/Lemao81/outbox-pattern
-- publisher: Builds the body from the order, sends it without a key, and deletes the row. The orders table is simplified.
-- table: outbox
-- asks: delivered payload
-- answer: payload: {sql: "(select json_build_object('n', o.total)::text from lemao_orders o where o.id = entity_id)"}
-- answer: key: (none)
-- sends: 9 10 11 12 13 14 15
-- marks: nothing
-- key: (none)
create table lemao_orders as select md5('order' || i)::uuid as id, i as total from seed;
create table outbox (id uuid primary key, event text not null, entity_id uuid not null, created_at timestamptz not null,
    modified_at timestamptz not null);
insert into outbox select gen_random_uuid(), 'OrderCreated', md5('order' || i)::uuid, created, created from seed where i > 8;
