-- events
create table events (tenant_id int not null, seq int not null, event_id uuid not null unique, aggregate_id text not null, event_type text not null, payload text not null,
	created_at timestamptz not null default now(), published_at timestamptz, status text generated always as (case when published_at is null then 'PENDING' else 'PUBLISHED' end) stored,
	primary key (tenant_id, seq));
