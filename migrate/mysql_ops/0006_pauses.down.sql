drop table if exists outbox_pauses;
