-- Columns named ..._at are microseconds since 1970, or 0 if they are not set.

-- Previews and bulk operations.
create table outbox_operations (
    id          text not null, -- also the token of the preview
    source      text not null, -- the table of the events
    verb        text not null,
    state       text not null,
    details     text not null, -- JSON: selection, settings, reason and principals
    payload     blob, -- of an edit
    owner       text not null default '',
    epoch       integer not null default 0, -- incremented by each takeover, pause and cancellation
    writes      integer not null default 0,
    expires_at  integer not null default 0, -- of the owner's lease
    released    integer not null default 0,
    succeeded   integer not null default 0,
    failed      integer not null default 0,
    skipped     integer not null default 0,
    created_at  integer not null,
    started_at  integer not null default 0,
    finished_at integer not null default 0,
    trim_at     integer not null default 0, -- when the token expires, or the items are deleted
    primary key (id)
);
create index outbox_operations_state on outbox_operations (source, state);
create index outbox_operations_started on outbox_operations (source, started_at);

-- The frozen selection of each operation: one row for each event and destination.
create table outbox_operation_items (
    operation    text not null,
    sort_key     text not null,
    destination  text not null,
    row_id       text not null,
    event_id     text not null,
    key_hash     integer not null, -- 0: unordered
    state        text not null,
    detail       text,
    applied_at   integer not null default 0,
    replay_count integer not null,
    edit         text not null, -- the operation that has the payload to send
    attempts     integer not null, -- this and the next three: at the time of the preview
    failed_at    integer not null,
    error_class  text not null,
    error        text not null,
    archived     blob, -- a copy of an archived event, until it is replayed
    primary key (operation, sort_key)
);
create index outbox_operation_items_row on outbox_operation_items (row_id);
create index outbox_operation_items_event on outbox_operation_items (event_id);

-- Permits one unfinished operation for each destination of a table.
create table outbox_operation_scopes (
    source      text not null,
    destination text not null,
    operation   text not null,
    primary key (source, destination)
);

-- The configured policy, for processes that have no configuration.
create table outbox_operation_policies (
    source text not null,
    policy text not null, -- JSON
    primary key (source)
);
