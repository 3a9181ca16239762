-- TXNO_OUTBOX
create table TXNO_OUTBOX (id varchar(36) primary key, invocation text, nextAttemptTime timestamp(6), attempts int, blocked boolean, version int, uniqueRequestId varchar(250) null unique, processed boolean, lastAttemptTime timestamp(6) null, topic varchar(250) not null default '*', seq bigint null, createTime timestamp(6) null);
