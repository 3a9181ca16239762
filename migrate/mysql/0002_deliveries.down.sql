drop table if exists outbox_deliveries;
