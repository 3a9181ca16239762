create table if not exists websites (
  id       binary(16) primary key,
  url      varchar(500) not null unique,
  category varchar(100) null
);

create table if not exists website_category_classification_outbox (
  id                 binary(16) primary key,
  website_id         binary(16) not null unique,
  status             enum('PENDING', 'PROCESSING', 'COMPLETED', 'FAILED') not null,
  attempt_count      int not null,
  attempted_at       timestamp(6) null,
  last_error_message varchar(1000) null,
  created_at         timestamp(6) not null,
  version            bigint not null,
  key website_status (status, attempted_at, created_at)
);
