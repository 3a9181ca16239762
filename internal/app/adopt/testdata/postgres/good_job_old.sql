-- good_jobs
create table good_jobs (id uuid primary key default gen_random_uuid(), queue_name text, priority integer, serialized_params jsonb, scheduled_at timestamp, performed_at timestamp, finished_at timestamp, error text, created_at timestamp not null, updated_at timestamp not null);
create index index_good_jobs_on_scheduled_at on good_jobs (scheduled_at) where finished_at is null;
