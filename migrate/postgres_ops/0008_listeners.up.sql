-- changes: table outbox_listeners

-- The event types of each listener, and whether it can have missed some of their events.
create table outbox_listeners (
    table_name  text   not null,
    destination text   not null,
    version     bigint not null, -- grows with each change
    record      text   not null, -- JSON
    primary key (table_name, destination)
);
