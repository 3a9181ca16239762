-- delayed_jobs
create table delayed_jobs (id bigserial primary key, priority int default 0 not null, attempts int default 0 not null, handler text not null, last_error text, run_at timestamp, locked_at timestamp, failed_at timestamp, locked_by varchar, queue varchar, created_at timestamp not null, updated_at timestamp not null);
create index delayed_jobs_priority on delayed_jobs (priority, run_at);
