-- source: https://github.com/alekseishmidko/nest-outbox
-- publisher: Claims pending and failed rows that are due. Only dead_letter is final.
-- table: outbox_events
-- asks: status.pending where on_delivery
-- sends: 13 14 15
-- marks: status=processed
-- type: Placed
-- key: 7
create table outbox_events (id bigint unsigned auto_increment primary key, event_type varchar(128) not null, aggregate_type
    varchar(64) not null, aggregate_id bigint unsigned not null, payload json not null, status enum('pending', 'processing',
    'processed', 'failed', 'dead_letter') not null default 'pending', attempts int unsigned not null default 0, next_retry_at
    timestamp(3) null, processed_at timestamp(3) null, error text, error_code varchar(128), error_stack text, dead_letter_reason
    text, lease_owner varchar(128), lease_token char(36), lease_expires_at timestamp(3) null, fencing_token bigint unsigned not
    null default 0, manual_retry_reason text, created_at timestamp(3) not null default now(3), key (status, next_retry_at), key
    (status, lease_expires_at));
insert into outbox_events select i, 'Placed', 'order', 7, body, case when i <= 12 then 'processed' when i = 13 then 'failed' else
    'pending' end, case when i = 13 then 1 else 0 end, case when i = 13 then created else null end, sent, case when i = 13 then
    'timeout' else null end, null, null, null, null, null, null, case when i <= 12 then 1 when i = 13 then 1 else 0 end, null,
    created from seed;
