create table if not exists orders (id bigint primary key, status text not null);
create table if not exists order_view (id bigint primary key, history text not null);
