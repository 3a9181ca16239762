drop table outbox_overrides;
