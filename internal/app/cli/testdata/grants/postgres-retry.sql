grant update on outbox_exceptions, outbox_held_keys to shop_operator;
