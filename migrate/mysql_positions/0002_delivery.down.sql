drop table if exists outbox_stream_journal;
drop table if exists outbox_stream_held_keys;
drop table if exists outbox_stream_exceptions;
drop table if exists outbox_stream_relays;
drop table if exists outbox_stream_leases;
