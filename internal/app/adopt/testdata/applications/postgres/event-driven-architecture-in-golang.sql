-- source: https://github.com/PacktPublishing/Event-Driven-Architecture-in-Golang
-- publisher: Sends unpublished rows to their subject, with their metadata. sent_at is set on insert.
-- table: outbox
-- asks: topic created_at
-- sends: 13 14 15
-- marks: published_at
-- type: Placed
-- topic: mall.events.Order
-- origin: shop
create table outbox (id text primary key, name text not null, subject text not null, data bytea not null, metadata bytea not null,
    sent_at timestamptz not null, published_at timestamptz);
create index on outbox (published_at) where published_at is null;
insert into outbox select md5(body), 'Placed', 'mall.events.Order', body::bytea, '{"origin":"shop"}', created, sent from seed;
