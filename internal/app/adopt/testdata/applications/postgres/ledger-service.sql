-- source: https://github.com/BRUNEXX13/ledger-service
-- publisher: Sends rows in status 0 without a key, and deletes them. locked_at stays set after a failure, and the row is retried.
-- table: tb_outbox_event
-- asks: status.pending status.published where
-- answer: status.published: (none)
-- answer: where: (none)
-- answer: key: (none)
-- sends: 2 3 4 5 6 7 8 9 10 11 12 13 14 15
-- type: AccountCreated
-- key: (none)
create table tb_outbox_event (id uuid primary key, aggregate_id varchar(255) not null, aggregate_type varchar(255) not null, created_at
    timestamp(6) not null, event_type varchar(255) not null, locked_at timestamp(6), payload text not null, retry_count int not null,
    status smallint not null check (status between 0 and 3));
insert into tb_outbox_event select md5(i::text)::uuid, i, 'Account', created, 'AccountCreated', case when i <= 2 then created end, body,
    case i when 1 then 5 when 2 then 1 else 0 end, case when i = 1 then 3 else 0 end from seed;
