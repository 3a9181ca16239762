-- Columns named ..._at are microseconds since 1970, or 0 if they are not set.

-- Previews and bulk operations.
create table if not exists outbox_operations (
    id          varchar(32) not null, -- also the token of the preview
    source      varchar(255) not null, -- the table of the events
    verb        varchar(32) not null,
    state       varchar(32) not null,
    details     mediumtext not null, -- JSON: selection, settings, reason and principals
    payload     longblob, -- of an edit
    owner       varchar(255) not null default '',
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
    primary key (id),
    key outbox_operations_state (source, state),
    key outbox_operations_started (source, started_at)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- The frozen selection of each operation: one row for each event and destination.
create table if not exists outbox_operation_items (
    operation    varchar(32) not null,
    sort_key     varchar(32) not null,
    destination  varchar(255) not null,
    row_id       varchar(255) not null,
    event_id     varchar(255) not null,
    key_hash     bigint not null, -- 0: unordered
    state        varchar(32) not null,
    detail       mediumtext,
    applied_at   bigint not null default 0,
    replay_count bigint not null,
    edit         varchar(32) not null, -- the operation that has the payload to send
    attempts     bigint not null, -- this and the next three: at the time of the preview
    failed_at    bigint not null,
    error_class  varchar(255) not null,
    error        mediumtext not null,
    archived     longblob, -- a copy of an archived event, until it is replayed
    primary key (operation, sort_key),
    key outbox_operation_items_row (row_id),
    key outbox_operation_items_event (event_id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Permits one unfinished operation for each destination of a table.
create table if not exists outbox_operation_scopes (
    source      varchar(255) not null,
    destination varchar(255) not null,
    operation   varchar(32) not null,
    primary key (source, destination)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- The configured policy, for processes that have no configuration.
create table if not exists outbox_operation_policies (
    source varchar(255) not null,
    policy mediumtext not null, -- JSON
    primary key (source)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
