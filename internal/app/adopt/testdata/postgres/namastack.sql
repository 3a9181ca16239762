-- outbox_record
create table outbox_record (id varchar(255) not null primary key, status varchar(20) not null, record_key varchar(255) not null, record_type varchar(255) not null, payload text not null, created_at timestamptz not null, completed_at timestamptz, failure_count int not null, next_retry_at timestamptz not null, partition_no integer not null);
create index idx_outbox_record_key_created on outbox_record (record_key, created_at);
create index idx_status on outbox_record (status);
insert into outbox_record select i, case i when 1 then 'COMPLETED' else 'NEW' end, 'a', 'T', '{}', '2020-01-01', null, 0, now(), 1 from generate_series(1, 3) i;
