-- optional
-- changes: table outbox_deliveries

-- What became of the events of each settled claim. Rows are inserted and deleted, never
-- updated. Times are microseconds since 1970. See docs/internals/delivery-records.md.
create table outbox_deliveries (
    source       text         not null,
    first_id     integer      not null, -- a row ID, or the hash of row_id
    nonce        integer      not null, -- random; completes the key
    last_id      integer      not null,
    row_id       text         not null, -- empty if row IDs are integers
    destination  text         not null,
    marks        text         not null, -- one letter per ID, run-length encoded
    created_from integer      not null, -- with created_to, identifies rows whose IDs can be reused
    created_to   integer      not null,
    relay        text         not null,
    settled_at   integer      not null,
    primary key (source, first_id, nonce)
) without rowid;
