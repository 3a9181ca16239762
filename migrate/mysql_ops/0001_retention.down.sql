drop table if exists outbox_archive_events;
drop table if exists outbox_archives;
drop table if exists outbox_cleanup_runs;
drop table if exists outbox_cleanup_jobs;
