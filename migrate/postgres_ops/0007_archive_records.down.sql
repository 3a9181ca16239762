drop table outbox_archive_records;
