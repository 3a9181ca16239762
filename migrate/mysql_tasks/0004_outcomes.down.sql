-- A failed task gets its key back, unless another task holds it. The condition lets this script run again.
set @outrider_alter = if(exists (select 1 from information_schema.columns
    where table_schema = database() and table_name = 'outbox_tasks' and column_name = 'failed_key'),
    'update ignore outbox_tasks set unique_key = failed_key where failed_key is not null and (status in (''DONE'', ''DISCARDED'') or not superseded)',
    'do 0');
prepare outrider_alter from @outrider_alter;
execute outrider_alter;
deallocate prepare outrider_alter;
alter table outbox_tasks drop index outbox_tasks_failed_key_idx, drop index outbox_tasks_key_idx;
alter table outbox_tasks drop column failed_key, drop column superseded, drop column long_result;
