drop table outbox_archive_events;
drop table outbox_archives;
drop table outbox_cleanup_runs;
drop table outbox_cleanup_jobs;
