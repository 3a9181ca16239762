drop table if exists outbox_archive_records;
