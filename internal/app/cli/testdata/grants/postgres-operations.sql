grant insert, update on outbox_operation_policies to shop_relay;
grant select, insert, update, delete
    on outbox_operations, outbox_operation_items, outbox_operation_scopes, outbox_overrides to shop_relay;
