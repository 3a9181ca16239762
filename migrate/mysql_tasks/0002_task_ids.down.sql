alter table outbox_tasks alter column task_id set default null;
