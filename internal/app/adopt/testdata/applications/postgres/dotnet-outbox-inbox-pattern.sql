-- source: https://github.com/tfsantosbr/dotnet-outbox-inbox-pattern
-- publisher: Sends unpublished rows to their destination, with their headers.
-- table: outbox_messages
-- sends: 13 14 15
-- marks: published_on_utc
-- type: Placed
-- topic: orders
-- origin: shop
create table outbox_messages (id uuid primary key, type varchar(500) not null, headers jsonb, content jsonb not null, destination
    text not null, occurred_on_utc timestamptz not null, published_on_utc timestamptz, error_handled_on_utc timestamptz, error
    text);
create index on outbox_messages (occurred_on_utc) where published_on_utc is null;
insert into outbox_messages select md5(body)::uuid, 'Placed', '{"origin":"shop"}', body::jsonb, 'orders', created, sent, null,
    null from seed;
