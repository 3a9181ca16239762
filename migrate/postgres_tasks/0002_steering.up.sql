-- optional
-- changes: table outbox_task_schedules
-- changes: column outbox_tasks.group_key
-- changes: column outbox_tasks.priority
-- changes: column outbox_tasks.reached_at
-- changes: column outbox_tasks.started_at
-- changes: column outbox_tasks.worker
-- changes: column outbox_tasks.max_attempts
-- changes: column outbox_tasks.errors
-- changes: column outbox_tasks.cancel_requested_at
-- changes: index outbox_tasks_ready_idx
-- changes: index outbox_tasks_timed_idx

-- Writers queue behind a lock request that waits, so it must not wait long.
select set_config('outrider.lock_timeout', current_setting('lock_timeout'), true);
select set_config('lock_timeout', '200ms', true);

alter table outbox_tasks
    add column group_key           varchar(255) not null default '', -- empty: no group
    add column priority            smallint     not null default 0,  -- higher values run first
    add column reached_at          timestamptz, -- a copy of available_at, once a worker has seen it pass
    add column started_at          timestamptz, -- with worker and max_attempts, describes the latest attempt
    add column worker              text,
    add column max_attempts        int,
    add column errors              text, -- the failed attempts, one JSON object per line
    add column cancel_requested_at timestamptz;

-- Each pending task is in one of these indexes. Claims read the first, which omits tasks that are not due.
create index outbox_tasks_ready_idx on outbox_tasks (task_type, priority desc, group_key desc, available_at nulls first, id)
    where status = 'PENDING' and nullif(available_at, reached_at) is null;
create index outbox_tasks_timed_idx on outbox_tasks (available_at)
    where status = 'PENDING' and nullif(available_at, reached_at) is not null;

select set_config('lock_timeout', saved, true) from current_setting('outrider.lock_timeout') saved where saved <> '';

-- Recurring tasks.
create table outbox_task_schedules (
    name          varchar(255) not null,
    task_type     varchar(255) not null,
    -- The rule is cron with an optional zone, or every_seconds.
    cron          text,
    zone          text,
    every_seconds bigint,
    payload       json,
    -- Workers write the remaining columns. Times are microseconds since 1970.
    declared_at   bigint, -- when a worker last declared the schedule, or NULL if the application inserted it
    planned_rule  text, -- the rule from which next_at was computed
    next_at       bigint,
    last_at       bigint,
    last_task_id  uuid,
    problem       text,
    primary key (name)
);
