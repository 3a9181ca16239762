grant insert on shop.outbox_events to shop_relay;
