drop table if exists outbox_capture_namespaces;
drop table if exists outbox_capture;
