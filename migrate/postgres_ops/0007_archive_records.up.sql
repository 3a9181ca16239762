-- The archives that cleanup has written and verified, wherever they are stored.
create table outbox_archive_records (
    table_name  text   not null,
    name        text   not null,
    events      bigint not null,
    archived_at bigint not null, -- microseconds since 1970
    primary key (table_name, name)
);
