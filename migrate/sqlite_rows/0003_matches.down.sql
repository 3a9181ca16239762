alter table outbox_row_relays drop column matches;
