-- source: https://github.com/sayandas-sd/zap-automation
-- publisher: Sends an object built from the reference in each row, without a key, and deletes the row.
-- table: TaskRunOut
-- to: kafka://localhost:9092/zap-task-events-2
-- file: payload key
-- asks: delivered payload key
-- marks: nothing
-- key: (none)
-- answer: payload: {sql: "json_build_object('n', substr(\"taskRunId\", 5)::int)::text"}
-- answer: key: (none)
create table "TaskRunOut" (id text primary key, "taskRunId" text not null unique);
insert into "TaskRunOut" select md5(body), 'run-' || i from seed;
