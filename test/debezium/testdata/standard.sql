-- The table of Debezium's documentation.
create table samples (
    n serial,
    id uuid primary key,
    aggregatetype varchar(255) not null,
    aggregateid varchar(255) not null,
    type varchar(255) not null,
    payload jsonb
);
insert into samples (id, aggregatetype, aggregateid, type, payload) values
    (md5('1')::uuid, 'Order', '1', 'Placed', '{"total":1.50,"lines":[],"note":null}'),
    (md5('2')::uuid, 'Order', '주문-é-😀', '결제', '{"text":"<a href=\"/\">& 😀 \u2028 \n"}'),
    (md5('3')::uuid, 'customer', E'"\\/\t\n\r\b\f\x01\x1f\x7f', '"quoted"', '[1,2]'),
    (md5('4')::uuid, 'customer', '', '', '"text"'),
    (md5('5')::uuid, 'Order', 'order-5', 'Deleted', null),
    (md5('6')::uuid, 'Order', ' 6 ', 'null', 'null');
