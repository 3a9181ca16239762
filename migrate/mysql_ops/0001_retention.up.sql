-- Columns named ..._at are microseconds since 1970, or 0 if they are not set.

-- The lease, checkpoints and pause state of each cleanup job.
create table if not exists outbox_cleanup_jobs (
    job               varchar(255) not null,
    owner             varchar(255) not null default '', -- empty: no run is in progress
    epoch             bigint       not null default 0, -- incremented by each run
    writes            bigint       not null default 0, -- incremented by each write of the owner
    expires_at        bigint       not null default 0,
    erase_checkpoint  text,
    delete_checkpoint text,
    paused_at         bigint       not null default 0,
    paused_by         varchar(255) not null default '',
    pause_reason      text,
    idle_at           bigint       not null default 0, -- the next run is due one interval later
    completed_at      bigint       not null default 0,
    verified_at       bigint       not null default 0,
    archive_error     text,
    primary key (job)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- The most recent runs of each job.
create table if not exists outbox_cleanup_runs (
    job          varchar(255) not null,
    epoch        bigint       not null,
    owner        varchar(255) not null,
    is_manual    boolean      not null,
    is_resumed   boolean      not null,
    started_at   bigint       not null,
    finished_at  bigint       not null default 0,
    outcome      varchar(255) not null,
    error        text,
    deleted      bigint       not null default 0,
    partitions   bigint       not null default 0,
    erased       bigint       not null default 0,
    archived     bigint       not null default 0,
    trimmed      bigint       not null default 0,
    needed       bigint       not null default 0,
    skipped      bigint       not null default 0,
    last_archive text,
    primary key (job, epoch)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Archives that are stored in this database. A row is inserted after its events.
create table if not exists outbox_archives (
    name     varchar(255) not null,
    source   varchar(255) not null,
    manifest longtext     not null,
    primary key (name)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- The events of those archives, as JSON.
create table if not exists outbox_archive_events (
    archive  varchar(255) not null,
    ordinal  bigint       not null,
    event_id text         not null,
    event    longtext     not null,
    primary key (archive, ordinal)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
