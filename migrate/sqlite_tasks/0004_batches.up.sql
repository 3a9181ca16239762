-- optional
-- changes: table outbox_task_batches
-- changes: column outbox_tasks.batch
-- changes: column outbox_tasks.member_key
-- changes: column outbox_tasks.failure
-- changes: column outbox_tasks.failure_enqueued
-- changes: index outbox_tasks_batch_idx
-- changes: index outbox_tasks_member_idx

alter table outbox_tasks add column batch text check (length(batch) <= 255); -- the batch of which the task is a member
alter table outbox_tasks add column member_key text check (length(member_key) <= 255); -- unique within the batch, also after the task has finished
alter table outbox_tasks add column failure text; -- in a failure task, JSON that describes the task which has failed
alter table outbox_tasks add column failure_enqueued integer not null default 0; -- a worker has enqueued a failure task for this one

-- The greatest value of the expression shows what a batch waits for.
create index outbox_tasks_batch_idx on outbox_tasks (batch, nullif(status, 'DONE'), status) where batch is not null;
create unique index outbox_tasks_member_idx on outbox_tasks (batch, member_key) where member_key is not null;

-- Times are microseconds since 1970.
create table outbox_task_batches (
    name         text    not null primary key check (typeof(name) = 'text' and length(name) <= 255),
    status       text    not null default 'OPEN' check (status in ('OPEN', 'COMPLETED', 'CANCELED')),
    -- The task that follows the batch, if any. A worker moves it to outbox_tasks when the batch ends.
    task_id      text,
    task_type    text check (length(task_type) <= 255),
    payload      blob,
    content_type text    not null default 'application/json',
    headers      text,
    group_key    text    not null default '' check (length(group_key) <= 255),
    priority     integer not null default 0 check (priority between -32768 and 32767 and typeof(priority) = 'integer'),
    parent       text, -- the batch of which that task is a member
    created_at   integer not null default (cast(round((julianday('now') - 2440587.5) * 86400000.0) as integer) * 1000),
    -- Workers write the remaining columns.
    ended_at     integer,
    problem      text
);
create index outbox_task_batches_open_idx on outbox_task_batches (status, name) where ended_at is null;
create index outbox_task_batches_ended_idx on outbox_task_batches (ended_at, name) where ended_at is not null;
create index outbox_task_batches_parent_idx on outbox_task_batches (parent, ended_at) where parent is not null;
create index outbox_task_batches_task_idx on outbox_task_batches (task_id);
