grant select, insert, update on outbox_cleanup_jobs to shop_relay;
grant select, insert, update, delete on outbox_cleanup_runs to shop_relay;
grant select on outbox_operations, outbox_operation_items to shop_relay;
grant delete, update (payload, content_type) on outbox_events to shop_relay;
