drop table outbox_operation_policies;
drop table outbox_operation_scopes;
drop table outbox_operation_items;
drop table outbox_operations;
