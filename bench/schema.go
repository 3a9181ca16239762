package main

import (
	"context"
	"fmt"
	"testing/fstest"

	"github.com/outrider-dev/outrider/schema"
)

const orderJSON = `{"id":"0197c2f4-7a10-7c3e-9d52-3b1f6a8e4c21","customer":"C-104233","status":"PLACED","currency":"EUR",` +
	`"total":149.85,"placed_at":"2026-03-01T09:30:00Z","gift":false,"note":null,` +
	`"lines":[{"sku":"KETTLE-1700-STEEL","quantity":1,"price":89.95},{"sku":"MUG-350-WHITE","quantity":2,"price":29.95}]}`

const orderSchema = `{
	"type": "object", "additionalProperties": false, "required": ["id", "customer", "status", "currency", "total", "lines"],
	"properties": {
		"id": {"type": "string", "format": "uuid"}, "customer": {"type": "string", "maxLength": 40},
		"status": {"enum": ["PLACED", "PAID"]}, "currency": {"type": "string", "pattern": "^[A-Z]{3}$"},
		"total": {"type": "number", "minimum": 0}, "placed_at": {"type": "string", "format": "date-time"},
		"gift": {"type": "boolean"}, "note": {"type": ["string", "null"]},
		"lines": {"type": "array", "minItems": 1, "items": {
			"type": "object", "required": ["sku", "quantity"],
			"properties": {"sku": {"type": "string"}, "quantity": {"type": "integer", "minimum": 1}, "price": {"type": "number"}}
		}}
	}
}`

func orderValidation() schema.Delivery {
	dir := schema.Dir{FS: fstest.MapFS{"OrderPlaced/1.json": {Data: []byte(orderSchema)}}}
	return schema.Delivery{Catalog: schema.NewCatalog(dir, schema.Options{RequireVersion: true})}
}

// drainOrders drains versioned JSON events to Kafka.
func drainOrders(validate bool) func(context.Context, *env) (sample, error) {
	return func(ctx context.Context, e *env) (sample, error) {
		n := e.drained()
		migrated, err := e.migrated(ctx)
		if err != nil {
			return nil, err
		}
		name, err := e.template(ctx, fmt.Sprint("orders ", n), migrated, func(d *database) error { return d.fillOrders(ctx, n) })
		if err != nil {
			return nil, err
		}
		d, err := e.create(ctx, name)
		if err != nil {
			return nil, err
		}
		defer d.drop()
		spec := e.relaySpecs(1)[0]
		spec.Validate = validate
		return toKafka(ctx, e, d, n, spec)
	}
}

func (d *database) fillOrders(ctx context.Context, n int) error {
	err := d.insert(ctx, n, "outbox_events", `
		insert into outbox_events (event_id, aggregate_type, aggregate_id, event_type, payload, headers)
		select `+numberAsID+`, 'order', ((random() * 1e9)::int % $3)::text, 'OrderPlaced',
			convert_to(rpad('`+orderJSON+`', $4), 'UTF8'), '{"schema_version": "1"}'
		from generate_series($1::bigint, $2::bigint) n`)
	if err != nil {
		return err
	}
	return d.makeAhead(ctx, 0)
}
