drop table outbox_row_deliveries;
