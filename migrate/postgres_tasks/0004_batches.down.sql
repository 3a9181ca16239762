drop table outbox_task_batches;
drop index outbox_tasks_batch_idx, outbox_tasks_member_idx;
alter table outbox_tasks drop column batch, drop column member_key, drop column failure, drop column failure_enqueued;
