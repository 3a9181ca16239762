-- optional
-- changes: table outbox_task_schedules
-- changes: column outbox_tasks.group_key
-- changes: column outbox_tasks.priority
-- changes: column outbox_tasks.reached_at
-- changes: column outbox_tasks.wait_until
-- changes: column outbox_tasks.started_at
-- changes: column outbox_tasks.worker
-- changes: column outbox_tasks.max_attempts
-- changes: column outbox_tasks.errors
-- changes: column outbox_tasks.cancel_requested_at
-- changes: index outbox_tasks.outbox_tasks_ready_idx

-- Recurring tasks.
create table if not exists outbox_task_schedules (
    name          varchar(255) not null,
    task_type     varchar(255) not null,
    -- The rule is cron with an optional zone, or every_seconds.
    cron          text,
    zone          text,
    every_seconds bigint,
    payload       longtext check (payload is null or json_valid(payload)),
    -- Workers write the remaining columns. Times are microseconds since 1970.
    declared_at   bigint, -- when a worker last declared the schedule, or NULL if the application inserted it
    planned_rule  text, -- the rule from which next_at was computed
    next_at       bigint,
    last_at       bigint,
    last_task_id  char(36),
    problem       text,
    primary key (name)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- MySQL would copy the table if one statement made all three changes.
alter table outbox_tasks add column group_key varchar(255) not null default '',
    -- Higher values run first.
    add column priority smallint not null default 0,
    -- A copy of available_at, once a worker has seen it pass.
    add column reached_at bigint,
    -- These three describe the latest attempt.
    add column started_at bigint, add column worker varchar(255), add column max_attempts int,
    -- The failed attempts, one JSON object per line.
    add column errors mediumtext,
    add column cancel_requested_at bigint;
alter table outbox_tasks add column wait_until bigint generated always as (nullif(available_at, reached_at)) virtual;
-- Claims read the entries without wait_until, which omit tasks that are not due.
alter table outbox_tasks add index outbox_tasks_ready_idx (status, wait_until, task_type, priority desc, group_key desc, available_at);
