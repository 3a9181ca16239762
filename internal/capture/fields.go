package capture

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
)

// The SQL form of a mapping has two steps. This file converts columns to fields of fixed
// names and types, and event.go builds an event from those. No value makes either step
// fail, because a trigger must not reject the application's row. Package pgcdc
// implements the same rules in Go.

// field is a named expression over the row "new".
type field struct{ name, sqlType, expression string }

func (p *Plan) fields() []field {
	text, micros := p.DB.choose("text", "longtext character set utf8mb4 collate utf8mb4_bin"), p.DB.choose("numeric", "decimal(40)")
	id, key := p.text(p.ID), p.text(p.Key)
	if p.EventID != "" {
		id = "coalesce(" + p.text(p.EventID) + ", " + id + ")"
	}
	if p.Unordered {
		key = "''"
	}
	fields := []field{
		{"f_id", text, id},
		{"f_aggregate_type", text, p.text(p.AggregateType)},
		{"f_aggregate_id", text, p.text(p.AggregateID)},
		{"f_type", text, p.text(p.Type)},
		{"f_key", text, key},
		{"f_content_type", text, p.text(p.ContentType)},
		{"f_payload", p.DB.choose("bytea", "longblob"), p.payload()},
		{"f_headers", p.DB.choose("jsonb", text), p.headerObject()},
		{"f_created", micros, p.micros(p.CreatedAt)},
		{"f_available", micros, p.micros(p.AvailableAt)},
	}
	for i, h := range p.HeaderColumns {
		fields = append(fields, field{headerField(i), text, p.text(h.Column)})
	}
	return fields
}

func headerField(i int) string { return fmt.Sprint("f_header_", i) }

// fieldList is the fields as a select list.
func (p *Plan) fieldList() string {
	var list []string
	for _, f := range p.fields() {
		list = append(list, f.expression+" as "+f.name)
	}
	return strings.Join(list, ",\n")
}

func (p *Plan) column(name string) string { return "new." + p.DB.Quote(name) }

// apply replaces each @ in the dialect's template with an expression.
func (p *Plan) apply(expression, postgres, mysql string) string {
	return strings.ReplaceAll(p.DB.choose(postgres, mysql), "@", expression)
}

func (p *Plan) text(name string) string {
	if constant, ok := strings.CutPrefix(name, "="); ok {
		return p.DB.literal(constant)
	}
	switch kind := p.Columns[name].Kind; {
	case name == "":
		return p.DB.choose("null::text", "convert(null using utf8mb4) collate utf8mb4_bin")
	case kind == Boolean:
		return p.ifType(name, "boolean", `@::text`, p.output(name))
	case kind == Bytes && p.DB.Dialect == outrider.Postgres:
		return p.ifType(name, "bytea", `case when length(@) = 16 then encode(@, 'hex')::uuid::text else encode(@, 'hex') end`, p.output(name))
	case kind == Bytes:
		return fmt.Sprintf(`convert(lower(if(length(%[1]s) = 16, insert(insert(insert(insert(hex(%[1]s), 21, 0, '-'), 17, 0, '-'), 13, 0, '-'), 9, 0, '-'),
			hex(%[1]s))) using utf8mb4) collate utf8mb4_bin`, p.column(name))
	}
	return p.output(name)
}

// output is a column's text form. Unlike a cast, concat uses the type's output function, as logical replication does.
func (p *Plan) output(name string) string {
	return p.apply(p.column(name), `case when num_nulls(@) = 0 then concat(@) collate "C" end`, `convert(@ using utf8mb4) collate utf8mb4_bin`)
}

// typed is a column as a built-in PostgreSQL type, and the column itself on MySQL. It converts the text form, because
// the table's owner could change the column's type and define a cast, which the trigger would run with its own privileges.
func (p *Plan) typed(name, postgresType string) string {
	return p.DB.choose("("+p.output(name)+")::"+postgresType, p.column(name))
}

// ifType applies a template if the column has a PostgreSQL type, which can change while a trigger is installed.
// COALESCE reduces a domain to its base type.
func (p *Plan) ifType(name, postgresType, template, otherwise string) string {
	return fmt.Sprintf("case when pg_typeof(coalesce(%s, null)) = '%s'::regtype then %s else %s end",
		p.column(name), postgresType, strings.ReplaceAll(template, "@", p.typed(name, postgresType)), otherwise)
}

func (p *Plan) payload() string {
	switch {
	case p.Payload == "":
		return p.DB.choose("null::bytea", "null")
	case p.Columns[p.Payload].Kind == Bytes:
		return p.DB.choose(p.ifType(p.Payload, "bytea", `@`, "convert_to("+p.output(p.Payload)+", 'UTF8')"), p.column(p.Payload))
	case p.DB.Dialect == outrider.Postgres:
		return p.ifType(p.Payload, "bytea", `@`, "convert_to("+p.text(p.Payload)+", 'UTF8')")
	}
	// VARBINARY counts as text elsewhere, but need not be valid UTF-8.
	return fmt.Sprintf(`if(charset(%[1]s) = 'binary', cast(%[1]s as binary), cast(%[2]s as binary))`, p.column(p.Payload), p.text(p.Payload))
}

func (p *Plan) headerObject() string {
	switch {
	case p.Headers == "":
		return p.DB.choose("null::jsonb", p.text(""))
	case p.DB.Dialect == outrider.Postgres:
		return p.own("outbox_capture_headers") + "(" + p.text(p.Headers) + ")"
	}
	return fmt.Sprintf(`case when coalesce(%[1]s, '') in ('', 'null') then null
		when if(json_valid(%[1]s), json_type(%[1]s) = 'OBJECT', false) then %[1]s
		else concat('{"headers":', json_quote(%[1]s), '}') end`, p.text(p.Headers))
}

// micros is a time in microseconds since 1970.
func (p *Plan) micros(name string) string {
	switch kind := p.Columns[name].Kind; {
	case name == "":
		return "cast(null as decimal(40))"
	case kind == integer:
		return fmt.Sprintf("cast(%s as decimal(40)) * %d", p.typed(name, "numeric"), p.MicrosPerUnit())
	case kind == localTime:
		return p.apply(p.fromZone(p.typed(name, "timestamp")), `extract(epoch from @) * 1000000`, `timestampdiff(microsecond, '1970-01-01 00:00:00', @)`)
	}
	return p.apply(p.typed(name, "timestamptz"), `extract(epoch from @) * 1000000`, `unix_timestamp(@) * 1000000`)
}

// fromZone interprets a timestamp in the mapping's zone.
func (p *Plan) fromZone(value string) string {
	zone := p.DB.literal(p.Zone)
	switch {
	case p.Zone == "UTC":
		return value
	case p.DB.Dialect == outrider.MySQL:
		return "convert_tz(" + value + ", " + zone + ", '+00:00')"
	case strings.ContainsAny(p.Zone[:1], "+-"): // as text, an offset would have the POSIX sign
		zone += "::interval"
	}
	return "timezone(" + zone + ", " + value + ")"
}
