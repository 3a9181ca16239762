-- source: https://github.com/jaydenchuljinlee/hhplus-ecommerce
-- publisher: Sends INIT rows, and FAILED rows up to a limit, and sets PUBLISH. The consumer sets SUCCESS. The envelope is not compared.
-- table: outbox_event
-- asks: status.pending status.published where topic key header_columns
-- answer: status.pending: [INIT, FAILED]
-- answer: status.published: PUBLISH
-- answer: where: status = 'INIT' or retry_cnt <= 3
-- sends: 13 15
-- marks: status=PUBLISH
-- topic: PAY_HISTORY
create table outbox_event (id binary(16) primary key, created_at datetime(6), event_type varchar(255), group_id varchar(255),
    payload varchar(255), retry_cnt int, schema_version varchar(255), status enum('FAILED','INIT','PUBLISH','SUCCESS'), topic varchar(255));
insert into outbox_event select unhex(md5(i)), created, '', 'PAY_HISTORY_GROUP', body, case i when 13 then 1 when 14 then 4 else 0 end,
    '1', case when i <= 10 then 'SUCCESS' when i <= 12 then 'PUBLISH' when i <= 14 then 'FAILED' else 'INIT' end, 'PAY_HISTORY' from seed;
