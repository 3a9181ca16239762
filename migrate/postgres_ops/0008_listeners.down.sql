drop table outbox_listeners;
