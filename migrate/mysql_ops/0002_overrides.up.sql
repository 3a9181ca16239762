-- Edits and reroutes. Each changes what one destination receives for one event.
create table if not exists outbox_overrides (
    source      varchar(190) not null, -- the table of the event
    row_id      varchar(255) not null,
    destination varchar(255) not null,
    payload     longblob, -- null: unchanged
    target      text         not null, -- empty: unchanged
    headers     mediumtext   not null, -- JSON
    primary key (source, row_id, destination)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
