-- Writes the history that history.go describes.
{{if .ReadOnly}}alter table outbox_events_p0 set unlogged;
{{end}}
insert into outbox_events (tx_id, id, event_id, aggregate_type, aggregate_id, event_type, payload, created_at)
select '3', g, (lpad(to_hex(g), 12, '0') || left(md5((-g)::text), 20))::uuid,
    'order', 'order-' || (100000000 + g / 1000 * 500 + g % 500), 'OrderPlaced',
    convert_to('{"order":' || (100000000 + g) || ',"customer":"' || md5(g::text) || '",'
        '"currency":"EUR","status":"placed","items":[{"sku":"A-1001","quantity":2,"price":"19.90"},{"sku":"B-2002","quantity":1,"price":"5.00"}],'
        '"shipping":{"method":"standard","country":"DE","postal_code":"10115","city":"Berlin"},"gift":false}', 'UTF8'),
    now() - interval '30 days' + g * interval '10 milliseconds'
from (select generate_series(1, {{.Events}}) as g) numbers;

select setval('outbox_events_id_seq', {{.Events}});

update outbox_leases set base = '4:4:', target = null, at = 0, hi = {{.Events}};

insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, attempts, class, message, created_at, last_failed)
select 'main', id, outbox_events.lane, aggregate_id, event_id, event_type, 'FAILED', 1, 'refused',
    'order ' || id || ' has an invalid ' || (array['address', 'price', 'currency'])[id % 3 + 1], created_at, created_at
from outbox_events where id % 1000 between 1 and 10 order by id + 0;

insert into outbox_held_keys (destination, event_key, lane, head, base, target, at)
select destination, event_key, lane, id, '3:3:', '4:4:', id - 1 from outbox_exceptions where id % {{.BlockEvery}} = 1;

insert into outbox_journal (destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, settled_at)
select 'main', 1, -1, 1, 'relay', 'FRESH', g - 10, g, 10, 10, now() - interval '30 days' + g * interval '10 milliseconds'
from generate_series(10, {{.Events}}, 10) g;

vacuum analyze;
