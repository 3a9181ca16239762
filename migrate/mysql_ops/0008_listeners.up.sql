-- changes: table outbox_listeners

-- The event types of each listener, and whether it can have missed some of their events.
create table if not exists outbox_listeners (
    table_name  varchar(255) not null,
    destination varchar(255) not null,
    version     bigint       not null, -- grows with each change
    record      mediumtext   not null, -- JSON
    primary key (table_name, destination)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
