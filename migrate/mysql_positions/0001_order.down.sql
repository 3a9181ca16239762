drop table if exists outbox_stream_strays;
drop table if exists outbox_stream_marks;
drop table if exists outbox_stream_late;
drop table if exists outbox_stream_gaps;
drop table if exists outbox_stream;
