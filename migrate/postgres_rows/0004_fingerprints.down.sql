-- Commits queue behind a lock request that waits, so it must not wait long.
select set_config('outrider.lock_timeout', current_setting('lock_timeout'), true);
select set_config('lock_timeout', '200ms', true);

alter table outbox_row_deliveries drop column fingerprints;
alter table outbox_row_sources drop column requeued_rows, drop column requeued_at;

select set_config('lock_timeout', saved, true) from current_setting('outrider.lock_timeout') saved where saved <> '';
