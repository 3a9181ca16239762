-- A failed task gets its key back, unless another task holds it.
update outbox_tasks set unique_key = failed_key
    where failed_key is not null and (status in ('DONE', 'DISCARDED') or not superseded and not exists (
        select 1 from outbox_tasks n where n.task_type = outbox_tasks.task_type and n.unique_key = outbox_tasks.failed_key
            and (n.unique_kept or n.status in ('PENDING', 'RUNNING', 'FAILED'))));
drop index outbox_tasks_failed_key_idx, outbox_tasks_key_idx;
alter table outbox_tasks drop column failed_key, drop column superseded;
