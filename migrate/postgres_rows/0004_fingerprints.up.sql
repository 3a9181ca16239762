-- optional
-- changes: column outbox_row_sources.requeued_rows
-- changes: column outbox_row_sources.requeued_at
-- changes: column outbox_row_deliveries.fingerprints

-- Commits queue behind a lock request that waits, so it must not wait long.
select set_config('outrider.lock_timeout', current_setting('lock_timeout'), true);
select set_config('lock_timeout', '200ms', true);

-- The delivered rows that were last sent again with their old event IDs, and the time in microseconds since 1970.
alter table outbox_row_sources add column requeued_rows text, add column requeued_at bigint;

-- The fingerprints of the finished events. See docs/internals/delivery-records.md.
alter table outbox_row_deliveries add column fingerprints bytea;

select set_config('lock_timeout', saved, true) from current_setting('outrider.lock_timeout') saved where saved <> '';
