-- source: https://github.com/kgrzybek/sample-dotnet-core-cqrs-api
-- publisher: Dispatches rows without a processing date. The original runs on SQL Server.
-- table: OutboxMessages
-- sends: 13 14 15
-- marks: ProcessedDate
-- type: Placed
create table "OutboxMessages" ("Id" uuid primary key, "OccurredOn" timestamp not null, "Type" varchar(255) not null, "Data" text
    not null, "ProcessedDate" timestamp);
insert into "OutboxMessages" select md5(body)::uuid, created, 'Placed', body, sent from seed;
