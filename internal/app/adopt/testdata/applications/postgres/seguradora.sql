-- source: https://github.com/Gabriiel-luccas/seguradora
-- publisher: Sends PENDING rows whose flag_sent is false. A reply changes SENT to RECEIVED.
-- table: outbox_events
-- asks: status.pending status.published on_delivery key
-- file: where min_age on_delivery key_format
-- answer: status.published: SENT
-- answer: key: quote_id
-- sends: 13 14 15
-- marks: status=SENT
-- key: 515
create table outbox_events (id bigserial primary key, topic varchar(255) not null, event_type varchar(100) not null, payload text not null,
    quote_id bigint, flag_sent boolean not null default false, dat_sent timestamp, dat_received timestamp,
    dat_created timestamp not null default now(), dat_updated timestamp not null default now(), retry_count int not null default 0,
    status varchar(50) not null default 'PENDING', error_message text);
insert into outbox_events select i, 'quote-received', 'QuoteReceived', body, 500 + i, i <= 12, sent, case when i <= 6 then sent end,
    created, coalesce(sent, created), 0, case when i <= 6 then 'RECEIVED' when i <= 12 then 'SENT' else 'PENDING' end, null from seed;
