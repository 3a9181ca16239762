-- optional
-- changes: column outbox_tasks.task_id

-- Store a version 7 UUID in each new row that has no ID. An ID that is derived from the row ID
-- can repeat after a failover or restore. Existing rows do not change.
-- The expression has no string literal, whose text in the catalog would depend on the connection.
-- MySQL 8.0.13 and later run the first clause, and MariaDB the second. Earlier versions run neither.
alter table outbox_tasks
    /*!80013 alter column task_id set default (unhex(concat(0, hex(floor(unix_timestamp(now(3)) * 1000)), 7, left(sha2(uuid(), 256), 3), 8, left(sha2(uuid(), 256), 15)))) */
    /*M! alter column task_id set default (unhex(concat(0, hex(floor(unix_timestamp(now(3)) * 1000)), 7, left(sha2(uuid(), 256), 3), 8, left(sha2(uuid(), 256), 15)))) */;
