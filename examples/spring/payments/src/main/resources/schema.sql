create table if not exists payments (
  order_id bigint primary key,
  status   text not null default 'PENDING' check (status in ('PENDING', 'PAID', 'FAILED'))
);
