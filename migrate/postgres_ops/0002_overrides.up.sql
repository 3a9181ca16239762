-- Edits and reroutes. Each changes what one destination receives for one event.
create table outbox_overrides (
    source      text not null, -- the table of the event
    row_id      text not null,
    destination text not null,
    payload     bytea, -- null: unchanged
    target      text not null, -- empty: unchanged
    headers     text not null, -- JSON
    primary key (source, row_id, destination)
);

-- A relay without a grant on this table must still know which events it cannot send.
grant select (source, row_id, destination) on outbox_overrides to public;
