-- The consumer's table. It has no unique key, so only the inbox prevents a second invoice.
create table if not exists invoices (
  order_id bigint not null,
  total    numeric(12, 2) not null
);
