-- optional
-- changes: table outbox_task_batches
-- changes: column outbox_tasks.batch
-- changes: column outbox_tasks.member_key
-- changes: column outbox_tasks.failure
-- changes: column outbox_tasks.failure_enqueued
-- changes: index outbox_tasks_batch_idx
-- changes: index outbox_tasks_member_idx

-- Writers queue behind a lock request that waits, so it must not wait long.
select set_config('outrider.lock_timeout', current_setting('lock_timeout'), true);
select set_config('lock_timeout', '200ms', true);

alter table outbox_tasks
    add column batch            varchar(255), -- the batch of which the task is a member
    add column member_key       varchar(255), -- unique within the batch, also after the task has finished
    add column failure          text, -- in a failure task, JSON that describes the task which has failed
    add column failure_enqueued boolean not null default false; -- a worker has enqueued a failure task for this one

-- The greatest value of the expression shows what a batch waits for. No other index can answer that query.
create index outbox_tasks_batch_idx on outbox_tasks (batch, nullif(status, 'DONE'), status) where batch is not null;
create unique index outbox_tasks_member_idx on outbox_tasks (batch, member_key) where member_key is not null;

select set_config('lock_timeout', saved, true) from current_setting('outrider.lock_timeout') saved where saved <> '';

create table outbox_task_batches (
    name         varchar(255) not null,
    status       text         not null default 'OPEN' check (status in ('OPEN', 'COMPLETED', 'CANCELED')),
    -- The task that follows the batch, if any. A worker moves it to outbox_tasks when the batch ends.
    task_id      uuid,
    task_type    varchar(255),
    payload      bytea,
    content_type varchar(255) not null default 'application/json',
    headers      json,
    group_key    varchar(255) not null default '',
    priority     smallint     not null default 0,
    parent       varchar(255), -- the batch of which that task is a member
    created_at   timestamptz  not null default clock_timestamp(),
    -- Workers write the remaining columns.
    ended_at     bigint, -- microseconds since 1970
    problem      text,
    primary key (name)
);
create index outbox_task_batches_open_idx on outbox_task_batches (status, name) where ended_at is null;
create index outbox_task_batches_ended_idx on outbox_task_batches (ended_at, name) where ended_at is not null;
create index outbox_task_batches_parent_idx on outbox_task_batches (parent, ended_at) where parent is not null;
create index outbox_task_batches_task_idx on outbox_task_batches (task_id);
