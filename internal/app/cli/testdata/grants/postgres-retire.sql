grant update on outbox_leases to shop_operator;
grant delete on outbox_leases, outbox_exceptions, outbox_held_keys, outbox_journal to shop_operator;
