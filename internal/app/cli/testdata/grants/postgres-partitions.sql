grant shop_owner to shop_relay;
