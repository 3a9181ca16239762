-- outgoing
create table outgoing (id integer primary key, order_id text not null, payload text not null, status text not null check (status in ('PENDING', 'SENT')), is_dead boolean not null default 0, blocked integer not null default 0, scheduled_at text, cancelled_at text);
create index outgoing_pending on outgoing (status, id);
