grant connect on database shop to shop_app;
grant usage on schema public to shop_app;
grant insert on outbox_events to shop_app;
grant usage on sequence outbox_events_id_seq to shop_app;
