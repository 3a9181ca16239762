-- Destinations that an operator has paused in all relays.
create table outbox_pauses (
    table_name  text   not null,
    destination text   not null,
    paused_by   text   not null,
    paused_at   bigint not null, -- microseconds since 1970
    reason      text   not null,
    primary key (table_name, destination)
);
