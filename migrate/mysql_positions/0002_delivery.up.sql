-- The delivery state of the stream layout. Columns named ..._at, and last_failed, are
-- microseconds since 1970. A position is defined by outbox_stream and outbox_stream_late.

-- The leases of a destination divide its 64 lanes among them.
create table if not exists outbox_stream_leases (
    lease       bigint       not null auto_increment,
    destination varbinary(1020) not null,
    lanes       bigint       not null, -- one bit per lane
    owner       varchar(255),          -- the relay's name; null if the lease is free
    owner_lock  bigint,                -- outbox_stream_relays.lock_id
    epoch       bigint       not null default 0,
    expires_at  bigint,
    writes      bigint       not null default 0, -- resolves ambiguous commits
    base        bigint       not null default 0, -- the position up to which claims are settled
    page        bigint       not null default 0, -- the last page number of the sequence header
    open        mediumtext   not null,           -- JSON: the unsettled claims, initially {"open":[]}
    primary key (lease),
    key outbox_stream_leases_destination_idx (destination)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- The relays that have joined. Each holds a named lock for as long as it is connected.
create table if not exists outbox_stream_relays (
    lock_id      bigint       not null,
    relay        varchar(255) not null,
    destinations mediumtext   not null, -- a JSON array
    server       varchar(255) not null, -- the server that has the named lock
    seen_at      bigint       not null,
    expires_at   bigint       not null,
    grace        bigint       not null, -- microseconds between the loss of the lock and a takeover
    primary key (lock_id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Delivery state rows: events whose state does not follow from a position.
create table if not exists outbox_stream_exceptions (
    destination varbinary(1020) not null,
    id          bigint          not null,
    position    bigint          not null,
    lane        tinyint         not null,
    event_key   varbinary(8192) not null, -- empty if the event is unordered or replayed
    event_id    varchar(36)     not null,
    event_type  text            not null,
    state       varchar(16)     not null, -- WAITING, SCHEDULED, PUBLISHING, FAILED or DISCARDED
    due_at      bigint,                   -- null while another event blocks the key
    attempts    int             not null default 0,
    starts      int             not null default 0, -- crashes while it was the only event in flight
    together    int             not null default 0, -- crash-recovery batch size; 0 means no limit
    alone       tinyint         not null default 0, -- it is the only event in flight
    page        bigint          not null default 0, -- of its sequence header; 0 if it has none yet
    class       varchar(64)     not null default '',
    message     varchar(4000)   not null default '',
    created_at  bigint          not null,           -- of the event
    waited      bigint          not null default 0, -- microseconds for which it was retried
    last_failed bigint,
    -- It has a row in outbox_overrides, a table that MySQL hides from users without privileges on it.
    overridden  tinyint         not null default 0,
    -- Keeps FAILED and DISCARDED rows out of the search for due events.
    active_due_at bigint generated always as (case when state in ('WAITING', 'SCHEDULED', 'PUBLISHING') then due_at end) stored,
    primary key (destination, id),
    key outbox_stream_exceptions_due_idx (destination, active_due_at),
    key outbox_stream_exceptions_state_idx (destination, state, id),
    key outbox_stream_exceptions_key_idx (destination, event_key(255), due_at),
    key outbox_stream_exceptions_event_id_idx (destination, event_id, id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Blocked keys. Each has its own position until it has caught up with its lease.
create table if not exists outbox_stream_held_keys (
    destination   varbinary(1020) not null,
    key_hash      binary(32)      not null, -- unhex(sha2(event_key, 256))
    event_key     varbinary(8192) not null,
    lane          tinyint         not null,
    head          bigint,                   -- the row ID of the event that blocks the key
    head_position bigint,                   -- its position; ignored if head is null
    at            bigint          not null, -- the position up to which the key is settled
    in_hand       int             not null default 0, -- the number of claimed events after the head
    in_hand_to    bigint          not null default 0, -- the position at which that claim ends
    alone         tinyint         not null default 0,
    again         bigint          not null default 0, -- the position up to which events are redelivered
    starts        int             not null default 0,
    together      int             not null default 0,
    page          bigint          not null default 0,
    joined        bigint          not null default 0, -- the position after which the lease reads the key again
    freed         bigint          not null default 0, -- the position of a head that an operator skipped
    since         bigint          not null default 0,
    primary key (destination, key_hash),
    key outbox_stream_held_keys_key_idx (destination, event_key(255)),
    key outbox_stream_held_keys_freed_idx (destination, freed)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- One row per settled claim. A negative entry is the start position of a destination.
create table if not exists outbox_stream_journal (
    entry       bigint          not null auto_increment,
    destination varbinary(1020) not null,
    lease       bigint          not null,
    lanes       bigint          not null,
    epoch       bigint          not null,
    relay       varchar(255)    not null,
    kind        varchar(16)     not null,
    from_id     bigint          not null, -- a position
    to_id       bigint          not null, -- a position
    records     int             not null,
    published   int             not null,
    receipts    mediumtext      not null, -- a JSON array
    settled_at  bigint          not null,
    primary key (entry)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
