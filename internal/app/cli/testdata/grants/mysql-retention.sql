grant select, insert, update on shop.outbox_cleanup_jobs to shop_relay;
grant select, insert, update, delete on shop.outbox_cleanup_runs to shop_relay;
grant select on shop.outbox_operations to shop_relay;
grant select on shop.outbox_operation_items to shop_relay;
grant select on shop.outbox_archives to shop_relay;
grant select on shop.outbox_archive_events to shop_relay;
grant delete on shop.outbox_events to shop_relay;
