-- source: https://github.com/mauriciob-dev/order-orchestrator
-- publisher: Handles rows without a processing time.
-- table: OutboxEvent
-- asks: order
-- sends: 13 14 15
-- marks: processedAt
-- type: Placed
-- key: 7
create table `OutboxEvent` (id varchar(191) primary key, aggregateId varchar(191) not null, type varchar(191) not null, payload
    json not null, processedAt datetime(3), createdAt datetime(3) not null default now(3), key (processedAt));
insert into `OutboxEvent` select concat('e', 99 - i), '7', 'Placed', body, sent, created from seed;
