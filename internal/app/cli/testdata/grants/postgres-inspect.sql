grant connect on database shop to shop_operator;
grant usage on schema public to shop_operator;
grant select on outbox_migrations, outbox_events, outbox_source, outbox_leases, outbox_relays,
    outbox_exceptions, outbox_held_keys, outbox_journal, outbox_state to shop_operator;
grant select on sequence outbox_events_id_seq to shop_operator;
