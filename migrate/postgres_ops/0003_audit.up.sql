-- optional

-- The audit log. Rows are only inserted. Each hash covers its row and the previous hash.
create table outbox_audit (
    id          bigint not null, -- consecutive, from 1
    recorded_at bigint not null, -- microseconds since 1970
    table_name  text   not null,
    actor       text   not null,
    origin      text   not null,
    action      text   not null,
    operation   text   not null,
    destination text   not null,
    details     text   not null, -- JSON
    hash        text   not null,
    primary key (id)
);

create index outbox_audit_operation on outbox_audit (operation, id);

-- One row that describes the newest entry. Its lock serializes appends.
create table outbox_audit_head (
    id          bigint not null,
    entries     bigint not null,
    recorded_at bigint not null,
    hash        text   not null,
    primary key (id)
);
