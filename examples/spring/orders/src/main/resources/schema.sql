create table if not exists orders (
  id          bigint generated always as identity primary key,
  customer    varchar(50) not null,
  total       numeric(12, 2) not null
);

create table if not exists order_outbox (
  id             bigint generated always as identity primary key,
  event_id       uuid not null unique,
  aggregate_type varchar(50) not null,
  aggregate_id   varchar(50) not null,
  event_type     varchar(100) not null,
  payload        text not null,
  status         varchar(20) not null,
  retry_count    int not null default 0,
  next_retry_at  timestamptz,
  created_at     timestamptz not null default now(),
  published_at   timestamptz
);
create index if not exists order_outbox_status on order_outbox (status, id);

-- The consumer's table. It has no unique key, so only the inbox prevents a second invoice.
create table if not exists invoices (
  order_id bigint not null,
  total    numeric(12, 2) not null
);
