drop table if exists outbox_audit_head;
drop table if exists outbox_audit;
