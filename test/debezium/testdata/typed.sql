-- Each supported column type, and the forms of defaults.
create type mood as enum ('sad', 'glad');
create table samples (
    n serial, id bigserial primary key, aggregatetype text default 'order', payload json not null default '{"a":  1}',
    created timestamp, part int,
    word varchar(20), padded char(4), small smallint, big bigint, ratio float8, yes boolean, tenant uuid, doc jsonb, mood mood,
    data bytea, day date, at timestamp, at3 timestamp(3), zoned timestamptz, zoned3 timestamptz(3), zoned0 timestamptz(0),
    d_text varchar(9) default 'new', d_quote text default 'it''s', d_call text default md5('x'), d_cast text default gen_random_uuid()::text,
    d_int int default -1, d_yes boolean default true, d_uuid uuid default gen_random_uuid(), d_doc jsonb default '[]',
    d_mood mood default 'glad', d_at timestamp default now(), d_zoned timestamptz default current_timestamp,
    d_utc timestamp default (now() at time zone 'utc'), d_day date default current_date, d_null varchar(9) default null
);
insert into samples default values;
insert into samples (part, word, padded, small, big, ratio, yes, tenant, doc, mood, data, day, at, at3, zoned, zoned3, zoned0)
select i, 'a "word"', 'ab', -i, 9007199254740990 + i, 10 ^ (i * 3) / 8, i = 1, md5(i::text)::uuid, '{"b":1}', 'sad', data::bytea,
    t::date, t::timestamp, t::timestamp, t::timestamptz, t::timestamptz, t::timestamptz
from (values
    (1, '2024-02-29 23:04:05.120450+09', '\x00ff80'),
    (2, '2024-01-01 00:00:00.5+00', '0123456789abcdef'),
    (3, '1969-07-20 20:17:00+00', '')
) v (i, t, data);
update samples set created = timestamp '2024-01-02 03:04:05.678901' + n * interval '1 s',
    d_cast = null, d_uuid = tenant, d_at = at, d_zoned = zoned, d_utc = at, d_day = day;
update samples set d_text = null, d_quote = null, d_call = null, d_int = null, d_yes = null, d_doc = null, d_mood = null where n in (1, 3);
