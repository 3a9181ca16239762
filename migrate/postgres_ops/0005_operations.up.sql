-- Columns named ..._at are microseconds since 1970, or 0 if they are not set.

-- Previews and bulk operations.
create table outbox_operations (
    id          text collate "C" not null, -- also the token of the preview
    source      text not null, -- the table of the events
    verb        text collate "C" not null,
    state       text collate "C" not null,
    details     text not null, -- JSON: selection, settings, reason and principals
    payload     bytea, -- of an edit
    owner       text not null default '',
    epoch       bigint not null default 0, -- incremented by each takeover, pause and cancellation
    writes      bigint not null default 0,
    expires_at  bigint not null default 0, -- of the owner's lease
    released    bigint not null default 0,
    succeeded   bigint not null default 0,
    failed      bigint not null default 0,
    skipped     bigint not null default 0,
    created_at  bigint not null,
    started_at  bigint not null default 0,
    finished_at bigint not null default 0,
    trim_at     bigint not null default 0, -- when the token expires, or the items are deleted
    primary key (id)
);
create index outbox_operations_state on outbox_operations (source, state);
create index outbox_operations_started on outbox_operations (source, started_at);

-- The frozen selection of each operation: one row for each event and destination.
create table outbox_operation_items (
    operation    text collate "C" not null,
    sort_key     text collate "C" not null,
    destination  text not null,
    row_id       text not null,
    event_id     text not null,
    key_hash     bigint not null, -- 0: unordered
    state        text collate "C" not null,
    detail       text,
    applied_at   bigint not null default 0,
    replay_count bigint not null,
    edit         text collate "C" not null, -- the operation that has the payload to send
    attempts     bigint not null, -- this and the next three: at the time of the preview
    failed_at    bigint not null,
    error_class  text not null,
    error        text not null,
    archived     bytea, -- a copy of an archived event, until it is replayed
    primary key (operation, sort_key)
);
create index outbox_operation_items_row on outbox_operation_items (row_id);
create index outbox_operation_items_event on outbox_operation_items (event_id);

-- Permits one unfinished operation for each destination of a table.
create table outbox_operation_scopes (
    source      text not null,
    destination text not null,
    operation   text collate "C" not null,
    primary key (source, destination)
);

-- The configured policy, for processes that have no configuration.
create table outbox_operation_policies (
    source text not null,
    policy text not null, -- JSON
    primary key (source)
);
