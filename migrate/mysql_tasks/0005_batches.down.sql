alter table outbox_tasks drop index outbox_tasks_batch_idx, drop index outbox_tasks_member_idx;
alter table outbox_tasks drop column batch_status;
alter table outbox_tasks drop column batch, drop column member_key, drop column failure, drop column failure_enqueued;
drop table if exists outbox_task_batches;
