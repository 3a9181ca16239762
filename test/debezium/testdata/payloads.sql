-- Cases of payload expansion. The column is text, so that it also holds invalid JSON.
create table samples (n serial, id serial primary key, aggregatetype text default 'order', aggregateid text, payload text);
insert into samples (aggregateid, payload) select left(md5(payload), 4), payload from unnest(array[
    null, '', '{}', '[{"a":1}]', ' {"a":1}', '{"a":', '{"a":1,}', '{"a":1} trailing', '{"a":1,"b":2,"a":"last"}', '{"":1}',
    '{"a":1.50,"n":null,"e":[],"o":{"p":{"q":true}},"s":"é😀\u001f\/"}',
    '{"i":2147483647,"l":2147483648,"z":-0}', '{"a":9223372036854775808}',
    '{"d":[0.0,-0.0,1e0,0.001,0.00099,9999999.5,1e7,12345678.9,1.5e300,1e999,4.9e-324]}',
    '{"a":[1,"x"]}', '{"a":[1,2.5]}', '{"a":[2.5,1]}', '{"a":[1,2147483648]}', '{"a":[null]}', '{"a":[null,1,null]}',
    '{"a":[{"x":1},{"y":"z"},null]}', '{"a":[{"x":1},{"x":"z"}]}', '{"a":[{"x":null},{"x":1}]}',
    '{"a":[{"x":1},{"x":1.5}]}', '{"a":[{"x":[]},{"x":["s"]}]}', '{"a":[{"x":[]},{"x":1}]}',
    '{"a":[{"x":1},{"x":2,"y":3}]}', '{"a":[{"x":1},null,{"x":2}]}',
    '{"a":[[1],[2,3]]}', '{"a":[[],[1]]}', '{"a":[[1],[]]}', '{"a":[[]]}', '{"a":[[{"x":{"y":1}}],[{"z":1}]]}',
    (select json_object_agg(chr(97 + i % 18), i)::text from generate_series(0, 36) i)
]) payload;
