-- source: https://github.com/dakcope/task-manager
-- publisher: Sends due NEW rows to the queue in routing_key, without a key, and clears last_error.
-- table: outbox_events
-- asks: key
-- answer: on_delivery: {last_error: "NULL"}
-- sends: 14 15
-- marks: status=SENT
-- key: (none)
-- topic: tasks.high
create type task_outbox_status as enum ('NEW', 'SENT', 'FAILED');
create table outbox_events (id uuid primary key, task_id uuid not null, routing_key varchar(255) not null, payload jsonb not null,
    status task_outbox_status not null default 'NEW', attempts int not null default 0, next_attempt_at timestamptz not null default
    now(), last_error text, created_at timestamptz not null default now(), sent_at timestamptz);
insert into outbox_events select gen_random_uuid(), gen_random_uuid(), 'tasks.high', body::jsonb, (case when i <= 12 then 'SENT' else
    'NEW' end)::task_outbox_status, case i when 13 then 3 else 0 end, case i when 13 then now() + interval '2 hours' else created end,
    case i when 13 then 'refused' end, created, sent from seed;
