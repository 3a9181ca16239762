grant insert, update on shop.outbox_operation_policies to shop_relay;
grant select, insert, update, delete on shop.outbox_operations to shop_relay;
grant select, insert, update, delete on shop.outbox_operation_items to shop_relay;
grant select, insert, update, delete on shop.outbox_operation_scopes to shop_relay;
grant select, insert, update, delete on shop.outbox_overrides to shop_relay;
