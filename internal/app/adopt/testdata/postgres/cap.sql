-- cap.published
create schema cap;
create table cap.published ("Id" bigint primary key, "Version" varchar(20) not null, "Name" varchar(200) not null, "Content" text, "Retries" int not null, "Added" timestamp not null, "ExpiresAt" timestamp, "StatusName" varchar(50) not null);
insert into cap.published values (1, 'v1', 'order.placed', '{}', 0, now(), null, 'Scheduled'), (2, 'v1', 'order.placed', '{}', 0, now(), null, 'Succeeded'), (3, 'v1', 'order.placed', '{}', 50, now(), null, 'Failed');
