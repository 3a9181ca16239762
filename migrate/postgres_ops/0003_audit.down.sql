drop table outbox_audit_head;
drop table outbox_audit;
