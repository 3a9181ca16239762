-- optional

-- The audit log. Rows are only inserted. Each hash covers its row and the previous hash.
create table if not exists outbox_audit (
    id          bigint       not null, -- consecutive, from 1
    recorded_at bigint       not null, -- microseconds since 1970
    table_name  varchar(255) not null,
    actor       varchar(255) not null,
    origin      varchar(255) not null,
    action      varchar(255) not null,
    operation   varchar(255) not null,
    destination varchar(255) not null,
    details     mediumtext   not null, -- JSON
    hash        varchar(255) not null,
    primary key (id),
    key outbox_audit_operation (operation, id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- One row that describes the newest entry. Its lock serializes appends.
create table if not exists outbox_audit_head (
    id          bigint       not null,
    entries     bigint       not null,
    recorded_at bigint       not null,
    hash        varchar(255) not null,
    primary key (id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
