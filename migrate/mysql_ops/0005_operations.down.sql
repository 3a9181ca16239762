drop table if exists outbox_operation_policies;
drop table if exists outbox_operation_scopes;
drop table if exists outbox_operation_items;
drop table if exists outbox_operations;
