grant insert on outbox_events to shop_relay;
grant usage on sequence outbox_events_id_seq to shop_relay;
