drop table if exists outbox_overrides;
