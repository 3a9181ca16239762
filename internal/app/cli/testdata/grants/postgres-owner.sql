grant connect, temporary on database shop to shop_owner;
grant usage, create on schema public to shop_owner;
