alter table outbox_stream_relays drop column matches;
