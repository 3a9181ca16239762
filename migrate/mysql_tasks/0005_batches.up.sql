-- optional
-- changes: table outbox_task_batches
-- changes: column outbox_tasks.batch
-- changes: column outbox_tasks.member_key
-- changes: column outbox_tasks.failure
-- changes: column outbox_tasks.failure_enqueued
-- changes: column outbox_tasks.batch_status
-- changes: index outbox_tasks.outbox_tasks_batch_idx
-- changes: index outbox_tasks.outbox_tasks_member_idx

create table if not exists outbox_task_batches (
    name         varchar(255) not null,
    status       enum('OPEN', 'COMPLETED', 'CANCELED') not null default 'OPEN',
    -- The task that follows the batch, if any. A worker moves it to outbox_tasks when the batch ends.
    task_id      char(36),
    task_type    varchar(255),
    payload      longblob,
    content_type varchar(255) not null default 'application/json',
    headers      longtext,
    group_key    varchar(255) not null default '',
    priority     smallint     not null default 0,
    parent       varchar(255), -- the batch of which that task is a member
    created_at   timestamp(6) not null default current_timestamp(6),
    asked        int          not null default 0, -- how often the name was used again
    -- Workers write the remaining columns.
    ended_at     bigint, -- microseconds since 1970
    problem      text,
    primary key (name),
    key outbox_task_batches_ended_idx (ended_at, status),
    key outbox_task_batches_parent_idx (parent, ended_at),
    key outbox_task_batches_task_idx (task_id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- MySQL would copy the table if one statement made all three changes.
alter table outbox_tasks add column batch varchar(255),
    -- Unique within the batch, also after the task has finished.
    add column member_key varchar(255),
    -- In a failure task, JSON that describes the task which has failed.
    add column failure text,
    -- A worker has enqueued a failure task for this one.
    add column failure_enqueued tinyint not null default 0;
-- The column is NULL outside a batch, so that the claims and outcomes of other tasks do not update its index.
alter table outbox_tasks add column batch_status varchar(9) generated always as (if(batch is null, null, status)) virtual;
alter table outbox_tasks add index outbox_tasks_batch_idx (batch, batch_status), add unique index outbox_tasks_member_idx (batch, member_key);
