drop table outbox_task_batches;
drop index outbox_tasks_batch_idx;
drop index outbox_tasks_member_idx;
alter table outbox_tasks drop column batch;
alter table outbox_tasks drop column member_key;
alter table outbox_tasks drop column failure;
alter table outbox_tasks drop column failure_enqueued;
