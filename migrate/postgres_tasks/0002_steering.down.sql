drop table outbox_task_schedules;
drop index outbox_tasks_ready_idx, outbox_tasks_timed_idx;
alter table outbox_tasks drop column group_key, drop column priority, drop column reached_at, drop column started_at,
    drop column worker, drop column max_attempts, drop column errors, drop column cancel_requested_at;
