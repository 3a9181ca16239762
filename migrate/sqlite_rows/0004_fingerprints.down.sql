alter table outbox_row_deliveries drop column fingerprints;
alter table outbox_row_sources drop column requeued_rows;
alter table outbox_row_sources drop column requeued_at;
