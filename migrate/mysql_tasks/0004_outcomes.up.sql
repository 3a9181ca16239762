-- optional
-- changes: column outbox_tasks.failed_key
-- changes: column outbox_tasks.superseded
-- changes: column outbox_tasks.long_result
-- changes: index outbox_tasks.outbox_tasks_failed_key_idx
-- changes: index outbox_tasks.outbox_tasks_key_idx

alter table outbox_tasks add column failed_key varchar(255),
    -- A newer task has taken failed_key, which is the unique key that the task freed when it failed.
    add column superseded tinyint not null default 0,
    -- The whole result, if the column result is too short. Changing the type of that column would copy the table.
    add column long_result mediumtext;
-- The second index finds the finished tasks of a key too.
alter table outbox_tasks add index outbox_tasks_failed_key_idx (failed_key), add index outbox_tasks_key_idx (unique_key);

-- A failed task frees its unique key, unless it has unique_kept.
update outbox_tasks set failed_key = unique_key, unique_key = null
    where status = 'FAILED' and not unique_kept and unique_key is not null;
