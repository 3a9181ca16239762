grant select, insert on outbox_audit to shop_relay;
grant select, insert, update on outbox_audit_head to shop_relay;
grant select on outbox_operation_policies to shop_relay;
