grant select, insert, delete on outbox_samples to shop_relay;
