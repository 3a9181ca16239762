create table if not exists purchase_order (id bigint primary key, customer text not null);
