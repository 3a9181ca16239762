-- source: https://github.com/dotnet/eShop
-- publisher: Sends state 0, and sets 1 while sending, 2 on success and 3 on failure.
-- table: IntegrationEventLog
-- asks: status.pending status.published status.failed key
-- sends: 14 15
-- marks: State=2
-- type: Placed
create table "IntegrationEventLog" ("EventId" uuid primary key, "EventTypeName" text not null, "State" int not null, "TimesSent"
    int not null, "CreationTime" timestamptz not null, "Content" text not null, "TransactionId" uuid not null);
insert into "IntegrationEventLog" select md5(body)::uuid, 'Placed', case when i <= 12 then 2 when i = 13 then 3 else 0 end, case
    when i <= 12 then 1 when i = 13 then 1 else 0 end, created, body, md5(body)::uuid from seed;
