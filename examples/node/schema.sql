create table if not exists orders (id bigint generated always as identity primary key, customer text not null);

-- There is no unique key, so only the inbox prevents a second document.
create table if not exists documents (kind text not null, order_id bigint not null, customer text not null);
