insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
values ('order', '1001', 'OrderPlaced', convert_to('{"order": 1001, "total": 25}', 'UTF8'));
