-- Columns named ..._at are microseconds since 1970, or 0 if they are not set.

-- The lease, checkpoints and pause state of each cleanup job.
create table outbox_cleanup_jobs (
    job               text    not null,
    owner             text    not null default '', -- empty: no run is in progress
    epoch             integer not null default 0, -- incremented by each run
    writes            integer not null default 0, -- incremented by each write of the owner
    expires_at        integer not null default 0,
    erase_checkpoint  text,
    delete_checkpoint text,
    paused_at         integer not null default 0,
    paused_by         text    not null default '',
    pause_reason      text,
    idle_at           integer not null default 0, -- the next run is due one interval later
    completed_at      integer not null default 0,
    verified_at       integer not null default 0,
    archive_error     text,
    primary key (job)
);

-- The most recent runs of each job.
create table outbox_cleanup_runs (
    job          text    not null,
    epoch        integer not null,
    owner        text    not null,
    is_manual    integer not null,
    is_resumed   integer not null,
    started_at   integer not null,
    finished_at  integer not null default 0,
    outcome      text    not null,
    error        text,
    deleted      integer not null default 0,
    partitions   integer not null default 0,
    erased       integer not null default 0,
    archived     integer not null default 0,
    trimmed      integer not null default 0,
    needed       integer not null default 0,
    skipped      integer not null default 0,
    last_archive text,
    primary key (job, epoch)
);

-- Archives that are stored in this database. A row is inserted after its events.
create table outbox_archives (
    name     text not null,
    source   text not null,
    manifest text not null,
    primary key (name)
);

-- The events of those archives, as JSON.
create table outbox_archive_events (
    archive  text    not null,
    ordinal  integer not null,
    event_id text    not null,
    event    text    not null,
    primary key (archive, ordinal)
);
