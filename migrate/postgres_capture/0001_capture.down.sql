drop function if exists outbox_capture_row cascade;
drop function outbox_capture_headers;
drop function outbox_capture_advance;
drop table outbox_capture_namespaces;
drop table outbox_capture;
