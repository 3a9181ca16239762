grant select, insert, delete on shop.outbox_samples to shop_relay;
