-- outboxevent
create table outboxevent (id uuid not null primary key, aggregatetype varchar(255) not null, aggregateid varchar(255) not null, type varchar(255) not null, payload jsonb);
insert into outboxevent values ('0190163d-8694-739b-aea5-966c26f8ad91', 'order', '1', 'OrderCreated', '{}');
