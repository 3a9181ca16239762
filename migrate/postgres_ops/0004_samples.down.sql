drop table outbox_samples;
