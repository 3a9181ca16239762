-- source: https://github.com/dochiri0916/outbox-pattern
-- publisher: Handles PENDING rows. FAILED is final.
-- table: outbox_event
-- asks: status.pending
-- sends: 14 15
-- marks: status=COMPLETED
-- type: Placed
-- key: 7
create table outbox_event (id bigint auto_increment primary key, aggregate_type enum('POST') not null, aggregate_id bigint not
    null, payload json not null, status enum('COMPLETED', 'FAILED', 'PENDING', 'PROCESSING') not null, event_type enum('Placed')
    not null, retry_count int not null, created_at datetime(6) not null, key (status, created_at));
insert into outbox_event select i, 'POST', 7, body, case when i <= 12 then 'COMPLETED' when i = 13 then 'FAILED' else 'PENDING'
    end, 'Placed', case when i = 13 then 5 else 0 end, created from seed;
