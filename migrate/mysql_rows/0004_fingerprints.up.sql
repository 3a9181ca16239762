-- optional
-- changes: column outbox_row_sources.requeued_rows
-- changes: column outbox_row_sources.requeued_at
-- changes: column outbox_row_deliveries.fingerprints

-- The delivered rows that were last sent again with their old event IDs, and the time in microseconds since 1970.
alter table outbox_row_sources add column requeued_rows text, add column requeued_at bigint;

-- The fingerprints of the finished events. See docs/internals/delivery-records.md.
alter table outbox_row_deliveries add column fingerprints blob;
