-- Edits and reroutes. Each changes what one destination receives for one event.
create table outbox_overrides (
    source      text not null, -- the table of the event
    row_id      text not null,
    destination text not null,
    payload     blob, -- null: unchanged
    target      text not null, -- empty: unchanged
    headers     text not null, -- JSON
    primary key (source, row_id, destination)
);
