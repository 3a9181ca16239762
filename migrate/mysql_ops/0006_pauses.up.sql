-- Destinations that an operator has paused in all relays.
create table if not exists outbox_pauses (
    table_name  varchar(255) not null,
    destination varchar(255) not null,
    paused_by   varchar(255) not null,
    paused_at   bigint not null, -- microseconds since 1970
    reason      text   not null,
    primary key (table_name, destination)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
