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

alter table outbox_tasks add column group_key text not null default '' check (length(group_key) <= 255); -- empty: no group
alter table outbox_tasks add column priority integer not null default 0 check (priority between -32768 and 32767 and typeof(priority) = 'integer'); -- higher values run first
alter table outbox_tasks add column reached_at integer; -- a copy of available_at, once a worker has seen it pass
alter table outbox_tasks add column started_at integer; -- with worker and max_attempts, describes the latest attempt
alter table outbox_tasks add column worker text;
alter table outbox_tasks add column max_attempts integer;
alter table outbox_tasks add column errors text; -- the failed attempts, one JSON object per line
alter table outbox_tasks add column cancel_requested_at integer;

-- Each pending task is in one of these indexes. Claims read the first, which omits tasks that are not due.
create index outbox_tasks_ready_idx on outbox_tasks (task_type, priority desc, group_key desc, available_at, id)
    where status = 'PENDING' and nullif(available_at, reached_at) is null;
create index outbox_tasks_timed_idx on outbox_tasks (available_at)
    where status = 'PENDING' and nullif(available_at, reached_at) is not null;

-- Recurring tasks.
create table outbox_task_schedules (
    name          text not null primary key check (typeof(name) = 'text'),
    task_type     text not null check (length(task_type) <= 255),
    -- The rule is cron with an optional zone, or every_seconds.
    cron          text,
    zone          text,
    every_seconds integer check (typeof(every_seconds) in ('integer', 'null')),
    payload       text check (payload is null or json_valid(payload)),
    -- Workers write the remaining columns. Times are microseconds since 1970.
    declared_at   integer, -- when a worker last declared the schedule, or NULL if the application inserted it
    planned_rule  text, -- the rule from which next_at was computed
    next_at       integer,
    last_at       integer,
    last_task_id  text,
    problem       text
);
