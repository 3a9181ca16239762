create table if not exists websites (
  id       bigint auto_increment primary key,
  url      varchar(500) not null unique,
  category varchar(100) null
);
