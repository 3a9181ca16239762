-- What each relay measured during an interval, for the console's charts. Relays delete old rows.
create table outbox_samples (
    table_name   text    not null,
    tier         integer not null, -- 0: one interval; 1: a summary of several
    sampled_at   integer not null, -- end of the interval, in microseconds since 1970
    recorder     integer not null, -- random number that identifies one run of a relay
    measurements text    not null, -- JSON
    primary key (table_name, tier, sampled_at, recorder)
);
