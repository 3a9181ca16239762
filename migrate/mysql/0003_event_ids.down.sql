alter table outbox_events alter column event_id set default null;
