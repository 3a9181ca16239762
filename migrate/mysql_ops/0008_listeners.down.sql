drop table if exists outbox_listeners;
