-- NULL, empty and blank keys and payloads, with IDs that are not lowercase UUIDs.
create table samples (n serial, id text primary key, aggregatetype text default 'order', aggregateid text, payload text);
insert into samples (id, aggregateid, payload) values
    ('a', 'k', null), ('b', 'k', ''), ('c', null, null), ('d', null, 'text'), ('e', '', E' \t\n'), ('f', '', ''),
    ('g', 'k', E'\u00a0'), ('0F8FAD5B-D9CB-469F-A165-70867728950E', 'k', '{}');
