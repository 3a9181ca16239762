-- The table whose inserts are copied into outbox_events. There is at most one.
create table if not exists outbox_capture (
    only_row     tinyint     not null default 1,
    mode         varchar(16) not null,
    table_schema varchar(64) not null,
    table_name   varchar(64) not null,
    object_name  varchar(64) not null, -- the trigger
    mapping      varchar(64) not null, -- digest of the mapping in the trigger
    primary key (only_row)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Distinguishes the event IDs derived from equal row IDs of different tables.
-- It outlives the removal of capture, so that a row keeps its event ID.
create table if not exists outbox_capture_namespaces (
    table_name varchar(190) not null,
    namespace  varchar(64)  not null,
    primary key (table_name)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
