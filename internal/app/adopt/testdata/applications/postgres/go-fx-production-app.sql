-- source: https://github.com/wjojf/go-fx-production-app
-- publisher: Sends rows whose flag is false.
-- table: outbox
-- sends: 13 14 15
-- marks: is_published=true
-- type: Placed
create table outbox (id serial primary key, created_at timestamp default now(), event_name text not null, payload jsonb not null,
    is_published boolean default false);
insert into outbox select i, created, 'Placed', body::jsonb, i <= 12 from seed;
