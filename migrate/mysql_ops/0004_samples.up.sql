-- What each relay measured during an interval, for the console's charts. Relays delete old rows.
create table if not exists outbox_samples (
    table_name   varchar(255) not null,
    tier         bigint       not null, -- 0: one interval; 1: a summary of several
    sampled_at   bigint       not null, -- end of the interval, in microseconds since 1970
    recorder     bigint       not null, -- random number that identifies one run of a relay
    measurements mediumtext   not null, -- JSON
    primary key (table_name, tier, sampled_at, recorder)
) engine = InnoDB default character set utf8mb4 collate utf8mb4_bin;
