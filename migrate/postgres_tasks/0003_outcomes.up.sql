-- optional
-- changes: column outbox_tasks.failed_key
-- changes: column outbox_tasks.superseded
-- changes: index outbox_tasks_failed_key_idx
-- changes: index outbox_tasks_key_idx

-- Writers queue behind a lock request that waits, so it must not wait long.
select set_config('outrider.lock_timeout', current_setting('lock_timeout'), true);
select set_config('lock_timeout', '200ms', true);

alter table outbox_tasks
    add column failed_key text, -- the unique key that the task freed when it failed
    add column superseded boolean not null default false; -- a newer task has taken failed_key

-- A failed task frees its unique key, unless it has unique_kept.
update outbox_tasks set failed_key = unique_key, unique_key = null
    where status = 'FAILED' and not unique_kept and unique_key is not null;

create index outbox_tasks_failed_key_idx on outbox_tasks (failed_key, task_type) where failed_key is not null;
-- This index finds the finished tasks of a key too. Statements that look for the holder of a key do
-- not imply its predicate, and therefore keep using the unique index.
create index outbox_tasks_key_idx on outbox_tasks (unique_key, task_type, id) where length(unique_key) is not null;

select set_config('lock_timeout', saved, true) from current_setting('outrider.lock_timeout') saved where saved <> '';
