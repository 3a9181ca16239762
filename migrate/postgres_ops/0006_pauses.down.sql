drop table outbox_pauses;
