-- message
create table message (id varchar(1000) primary key, destination text not null, headers text not null, payload text not null, published smallint default 0, message_partition smallint, creation_time bigint);
create index message_published_idx on message (published, id);
insert into message values ('0000018f-1', 'Order', '{"ID": "1"}', '{}', 0, 1, 1715700000000);
