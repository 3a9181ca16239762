grant update on sequence outbox_doorbell to shop_relay;
