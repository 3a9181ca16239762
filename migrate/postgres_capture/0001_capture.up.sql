-- The table whose inserts are copied into outbox_events. There is at most one.
create table outbox_capture (
    only_row       boolean primary key default true check (only_row),
    mode           text   not null, -- log or trigger
    table_schema   text   not null,
    table_name     text   not null,
    object_name    text   not null, -- the replication slot or the trigger
    publication    text   not null,
    mapping        text   not null, -- digest of the mapping in the trigger
    lost           text   not null default '', -- why a resync is required
    owner          text   not null default '', -- the relay that last acquired the slot
    epoch          bigint not null default 0,
    -- Transactions that committed before this position have been copied.
    -- It is 0 until the existing rows have been copied.
    lsn            bigint not null default 0,
    captured_until bigint not null default 0 -- the same as a time, in microseconds since 1970
);

-- Distinguishes the event IDs derived from equal row IDs of different tables.
-- It outlives the removal of capture, so that a row keeps its event ID.
create table outbox_capture_namespaces (
    table_name text primary key,
    namespace  text not null
);

-- Moves the checkpoint, or aborts the transaction of a relay that was replaced.
create function outbox_capture_advance(held_epoch bigint, from_lsn bigint, to_lsn bigint, to_time bigint)
returns void language plpgsql as $$
begin
    update outbox_capture set lsn = to_lsn, captured_until = greatest(captured_until, to_time)
    where epoch = held_epoch and lsn = from_lsn;
    if not found then
        raise exception 'capture was taken over, stopped or removed';
    end if;
end $$;

-- Converts the content of a headers column to an object, without failing.
create function outbox_capture_headers(content text) returns jsonb language plpgsql immutable strict as $$
begin
    if content = '' then
        return null;
    end if;
    return case jsonb_typeof(content::jsonb) when 'object' then content::jsonb when 'null' then null
        else jsonb_build_object('headers', content) end;
exception when data_exception or program_limit_exceeded then
    return jsonb_build_object('headers', content);
end $$;
