-- Seeded random payloads. Most siblings have the same type, since others are not expanded.
create function random_json(depth int, shape int) returns text language plpgsql as $$
declare
    kind int := case when random() < 0.06 then floor(random() * 12) else abs(hashint4(shape) % 12) end;
    size int := floor(random() * 4);
begin
    return case
        when random() < 0.1 then 'null'
        when depth > 0 and kind >= 8 then concat('{', (
            select string_agg(format('"%s":%s', chr(96 + i), random_json(depth - 1, hashint4(shape) # i)), ',')
            from generate_series(1, 3) i where random() < 0.6), '}')
        when depth > 0 and kind >= 5 then concat('[', (
            select string_agg(random_json(depth - 1, hashint4(shape)), ',') from generate_series(1, size)), ']')
        when kind % 5 = 0 then floor(random() * 100)::text
        when kind % 5 = 1 then floor(random() * 1e11)::text
        when kind % 5 = 2 then (random() * 10 ^ (random() * 20 - 8))::text
        when kind % 5 = 3 then (size > 1)::text
        else to_json(chr(1 + floor(random() ^ 4 * 9000)::int))::text
    end;
end $$;

select setseed(0.25);
create table samples (n serial, id serial primary key, aggregatetype text default 'order', aggregateid text, payload json);
insert into samples (aggregateid, payload)
select payload, payload::json from (select '{"v":' || random_json(4, i) || '}' as payload from generate_series(1, 3000) i) generated;
