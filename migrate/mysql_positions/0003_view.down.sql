drop view if exists outbox_state;
