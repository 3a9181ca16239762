grant lock tables on shop.* to shop_relay;
grant select on shop.outbox_migrations to shop_relay;
grant select, update on shop.outbox_events to shop_relay;
grant select, insert, update, delete on shop.outbox_sources to shop_relay;
grant select, insert, update, delete on shop.outbox_leases to shop_relay;
grant select, insert, update, delete on shop.outbox_relays to shop_relay;
grant select, insert, update, delete on shop.outbox_claims to shop_relay;
grant select, insert, update, delete on shop.outbox_exceptions to shop_relay;
