alter table outbox_relays drop column matches;
