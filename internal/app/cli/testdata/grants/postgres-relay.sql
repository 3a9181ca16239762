grant connect, temporary on database shop to shop_relay;
grant usage on schema public to shop_relay;
grant select on outbox_migrations, outbox_events to shop_relay;
grant select on sequence outbox_events_id_seq to shop_relay;
grant select, insert, update on outbox_source to shop_relay;
grant select, insert, delete on outbox_journal to shop_relay;
grant select, insert on outbox_server to shop_relay;
grant select, insert, update, delete, truncate
    on outbox_leases, outbox_relays, outbox_exceptions, outbox_held_keys to shop_relay;
