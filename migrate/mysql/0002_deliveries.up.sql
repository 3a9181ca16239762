-- optional
-- changes: table outbox_deliveries

-- What became of the events of each settled claim. Rows are inserted and deleted, never
-- updated. Times are microseconds since 1970. See docs/internals/delivery-records.md.
create table if not exists outbox_deliveries (
    source       varchar(255) not null,
    first_id     bigint       not null, -- a row ID, or the hash of row_id
    nonce        bigint       not null, -- random; completes the key
    last_id      bigint       not null,
    row_id       text         not null, -- empty if row IDs are integers
    destination  varchar(255) not null,
    marks        text         not null, -- one letter per ID, run-length encoded
    created_from bigint       not null, -- with created_to, identifies rows whose IDs can be reused
    created_to   bigint       not null,
    relay        varchar(255) not null,
    settled_at   bigint       not null,
    primary key (source, first_id, nonce)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
