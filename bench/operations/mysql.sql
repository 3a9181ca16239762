-- Writes the history that history.go describes.
set sql_log_bin = 0, cte_max_recursion_depth = {{.BlockEvery}}, @start = unix_timestamp() - 30 * 86400;

create temporary table numbers (n int primary key)
with recursive series (n) as (select 1 union all select n + 1 from series where n < {{.BlockEvery}}) select n from series;
{{range .Chunks}}
insert into outbox_events (id, event_id, aggregate_type, aggregate_id, event_type, payload, created_at, state, done_at)
select g, unhex(concat(lpad(hex(g), 12, '0'), left(sha2(-g, 256), 20))),
    'order', concat('order-', 100000000 + g div 1000 * 500 + g % 500), 'OrderPlaced',
    concat('{"order":', 100000000 + g, ',"customer":"', left(sha2(g, 256), 32), '",',
        '"currency":"EUR","status":"placed","items":[{"sku":"A-1001","quantity":2,"price":"19.90"},{"sku":"B-2002","quantity":1,"price":"5.00"}],',
        '"shipping":{"method":"standard","country":"DE","postal_code":"10115","city":"Berlin"},"gift":false}'),
    from_unixtime(@start + g / 100), state, if(state = 'PUBLISHED', @start * 1000000 + g * 10000, null)
from (select {{.}} + n as g, case when n % 1000 between 1 and 10 then 'FAILED' when n = 501 then 'PENDING' else 'PUBLISHED' end as state
    from numbers) chunk;
{{end}}
-- No relay reads these rows, so their lane is arbitrary.
insert into outbox_exceptions (source, row_id, event_key, lane, state, live, holds, attempts, class, message, last_failed)
select (select source from outbox_sources), unhex(hex(id | 1 << 63)), order_key, 0, 'FAILED',
    id % {{.BlockEvery}} = 1, id % {{.BlockEvery}} = 1, 1, 'refused',
    concat('order ', id, ' has an invalid ', elt(id % 3 + 1, 'address', 'price', 'currency')), @start * 1000000 + id * 10000
from outbox_events where state = 'FAILED';

analyze table outbox_events, outbox_exceptions;
