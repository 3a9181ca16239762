drop table if exists outbox_row_deliveries;
