grant select, insert on shop.outbox_audit to shop_relay;
grant select, insert, update on shop.outbox_audit_head to shop_relay;
grant select on shop.outbox_operation_policies to shop_relay;
