-- The archives that cleanup has written and verified, wherever they are stored.
create table if not exists outbox_archive_records (
    table_name  varchar(255) not null,
    name        varchar(255) not null,
    events      bigint       not null,
    archived_at bigint       not null, -- microseconds since 1970
    primary key (table_name, name)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
