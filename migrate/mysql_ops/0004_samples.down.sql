drop table if exists outbox_samples;
