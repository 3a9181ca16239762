-- The order of the events, shared by all destinations. The position of an event is
-- id << 16, unless outbox_stream_late lists it. An event above high or inside a gap has
-- no position yet. Columns named ..._at are microseconds since 1970.
create table if not exists outbox_stream (
    singleton    tinyint       not null default 1,
    -- The destination that the row layout served before the conversion, or empty.
    converted    varchar(255)  not null default '',
    -- Set by an operator: no replication channel writes to outbox_events.
    sole_writer  tinyint       not null default 0,
    -- Changes when the row is created again or the stream is rebased.
    epoch        bigint        not null default 0,
    -- Each change of the order increments version and sets a random token.
    version      bigint        not null default 0,
    token        bigint        not null default 0,
    high         bigint        not null default 0,
    end_position bigint        not null default 0,
    last_late    bigint        not null default 0, -- the position of the last late event
    top_id       bigint        not null default 0, -- the highest ID that has a position
    top_at       bigint        not null default 0, -- its created_at
    newest_at    bigint        not null default 0, -- the latest created_at that has a position
    -- Why the order cannot advance until it is rebased, and the highest ID used before.
    halted       varchar(500)  not null default '',
    halted_id    bigint        not null default 0,
    -- Why relays cannot close gaps, or empty.
    warning      varchar(1000) not null default '',
    swept_id     bigint        not null default 0,
    primary key (singleton)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

insert ignore into outbox_stream (singleton) values (1);

-- IDs at or below high that a transaction may still commit. If step is not 0, the gap
-- omits each ID for which (id - first_id + 1) % step = 0.
create table if not exists outbox_stream_gaps (
    first_id bigint not null,
    last_id  bigint not null,
    step     bigint not null default 0,
    primary key (first_id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Events that were committed inside a gap.
create table if not exists outbox_stream_late (
    id       bigint     not null,
    position bigint     not null,
    key_hash binary(32) not null, -- SHA-256 of order_key
    primary key (id),
    unique key outbox_stream_late_position_idx (position),
    key outbox_stream_late_key_idx (key_hash, position)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Earlier values of high and newest_at, with which the sweep recognizes stray rows.
create table if not exists outbox_stream_marks (
    high      bigint not null,
    newest_at bigint not null,
    primary key (high)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;

-- Rows that were inserted with an explicit ID that the order had already passed.
create table if not exists outbox_stream_strays (
    id bigint not null,
    primary key (id)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
