grant select on shop.* to shop_operator;
grant lock tables on shop.* to shop_operator;
grant update on shop.outbox_events to shop_operator;
grant update on shop.outbox_sources to shop_operator;
grant update on shop.outbox_exceptions to shop_operator;
