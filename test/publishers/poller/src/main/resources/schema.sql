create table if not exists purchase_order (id bigint primary key, customer varchar(64) not null);

create table if not exists outbox_message (
  id          bigint auto_increment primary key,
  channel     varchar(16) not null,
  event_type  varchar(64) not null,
  order_id    bigint not null,
  customer_id varchar(64) not null,
  payload     text not null,
  status      varchar(16) not null,
  created_at  datetime(6) not null,
  sent_at     datetime(6),
  index (status, channel, id)
);
