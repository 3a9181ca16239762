package capture

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// The SQL form of a mapping has two steps. This file converts columns to fields of fixed
// names and types, and event.go builds an event from those. No value makes either step
// fail, because a trigger must not reject the application's row. Package pgcdc
// implements the same rules in Go.

// field is a named expression over the row "new".
type field struct{ name, sqlType, expression string }

// fieldSQL generates the expressions that convert a row's columns to fields.
type fieldSQL struct {
	Mapping
	db              DB
	columns         map[string]Column
	headersFunction string // quoted; PostgreSQL only
	timestamps      *sqldb.TimestampZone
}

func (p *Plan) fieldSQL() fieldSQL {
	return fieldSQL{p.Mapping, p.DB, p.Columns, p.own("outbox_capture_headers"), p.timestamps}
}

func (s fieldSQL) fields() []field {
	text, micros := s.db.choose("text", "longtext character set utf8mb4 collate utf8mb4_bin"), s.db.choose("numeric", "decimal(40)")
	id, key := s.text(s.ID), s.text(s.Key)
	if s.EventID != "" {
		id = "coalesce(" + s.text(s.EventID) + ", " + id + ")"
	}
	if s.Unordered {
		key = "''"
	}
	fields := []field{
		{"f_id", text, id},
		{"f_aggregate_type", text, s.text(s.AggregateType)},
		{"f_aggregate_id", text, s.text(s.AggregateID)},
		{"f_type", text, s.text(s.Type)},
		{"f_key", text, key},
		{"f_content_type", text, s.text(s.ContentType)},
		{"f_payload", s.db.choose("bytea", "longblob"), s.payload()},
		{"f_headers", s.db.choose("jsonb", text), s.headerObject()},
		{"f_created", micros, s.micros(s.CreatedAt)},
		{"f_available", micros, s.micros(s.AvailableAt)},
	}
	for i, h := range s.HeaderColumns {
		fields = append(fields, field{headerField(i), text, s.headerText(h.Column)})
	}
	return fields
}

func headerField(i int) string { return fmt.Sprint("f_header_", i) }

// selectList is the fields as a select list.
func (s fieldSQL) selectList() string {
	var list []string
	for _, f := range s.fields() {
		list = append(list, f.expression+" as "+f.name)
	}
	return strings.Join(list, ",\n")
}

func (s fieldSQL) column(name string) string { return "new." + s.db.Quote(name) }

func (s fieldSQL) text(name string) string {
	if constant, ok := strings.CutPrefix(name, "="); ok {
		return s.db.literal(constant)
	}
	switch kind := s.columns[name].Kind; {
	case name == "":
		return s.db.choose("null::text", "convert(null using utf8mb4) collate utf8mb4_bin")
	case kind == Boolean:
		return s.ifType(name, "boolean", `@::text`, s.output(name))
	case kind == Bytes && s.db.Dialect == outrider.Postgres:
		return s.ifType(name, "bytea", `case when length(@) = 16 then encode(@, 'hex')::uuid::text else encode(@, 'hex') end`, s.output(name))
	case kind == Bytes:
		return fmt.Sprintf(`convert(lower(if(length(%[1]s) = 16, insert(insert(insert(insert(hex(%[1]s), 21, 0, '-'), 17, 0, '-'), 13, 0, '-'), 9, 0, '-'),
			hex(%[1]s))) using utf8mb4) collate utf8mb4_bin`, s.column(name))
	}
	return s.output(name)
}

// headerText prints a MySQL TIMESTAMP in UTC, because its text does not show the time zone of the writer's session.
func (s fieldSQL) headerText(name string) string {
	if s.db.Dialect != outrider.MySQL || s.columns[name].Kind != instant {
		return s.text(name)
	}
	return fmt.Sprintf(`convert(if(unix_timestamp(%[1]s) > 0, concat(cast(timestampadd(second, floor(unix_timestamp(%[1]s)), '1970-01-01 00:00:00') as datetime),
		substring(%[1]s, 20)), concat(%[1]s)) using utf8mb4) collate utf8mb4_bin`, s.column(name))
}

// output is a column's text form. Unlike a cast, concat uses the type's output function, as logical replication does.
func (s fieldSQL) output(name string) string {
	return s.db.apply(s.column(name), `case when num_nulls(@) = 0 then concat(@) collate "C" end`, `convert(@ using utf8mb4) collate utf8mb4_bin`)
}

// typed is a column as a built-in PostgreSQL type, and the column itself on MySQL. It converts the text form, because
// the table's owner could change the column's type and define a cast, which the trigger would run with its own privileges.
func (s fieldSQL) typed(name, postgresType string) string {
	return s.db.choose("("+s.output(name)+")::"+postgresType, s.column(name))
}

// ifType applies a template if the column has a PostgreSQL type, which can change while a trigger is installed.
// COALESCE reduces a domain to its base type.
func (s fieldSQL) ifType(name, postgresType, template, otherwise string) string {
	return fmt.Sprintf("case when pg_typeof(coalesce(%s, null)) = '%s'::regtype then %s else %s end",
		s.column(name), postgresType, strings.ReplaceAll(template, "@", s.typed(name, postgresType)), otherwise)
}

func (s fieldSQL) payload() string {
	switch {
	case s.Payload == "":
		return s.db.choose("null::bytea", "null")
	case s.columns[s.Payload].Kind == Bytes:
		return s.db.choose(s.ifType(s.Payload, "bytea", `@`, "convert_to("+s.output(s.Payload)+", 'UTF8')"), s.column(s.Payload))
	case s.db.Dialect == outrider.Postgres:
		return s.ifType(s.Payload, "bytea", `@`, "convert_to("+s.text(s.Payload)+", 'UTF8')")
	}
	// VARBINARY counts as text elsewhere, but need not be valid UTF-8.
	return fmt.Sprintf(`if(charset(%[1]s) = 'binary', cast(%[1]s as binary), cast(%[2]s as binary))`, s.column(s.Payload), s.text(s.Payload))
}

func (s fieldSQL) headerObject() string {
	switch {
	case s.Headers == "":
		return s.db.choose("null::jsonb", s.text(""))
	case s.db.Dialect == outrider.Postgres:
		return s.headersFunction + "(" + s.text(s.Headers) + ")"
	}
	return fmt.Sprintf(`case when coalesce(%[1]s, '') in ('', 'null') then null
		when if(json_valid(%[1]s), json_type(%[1]s) = 'OBJECT', false) then %[1]s
		else concat('{"headers":', json_quote(%[1]s), '}') end`, s.text(s.Headers))
}

// micros is a time in microseconds since 1970.
func (s fieldSQL) micros(name string) string {
	switch kind := s.columns[name].Kind; {
	case name == "":
		return "cast(null as decimal(40))"
	case kind == integer:
		return fmt.Sprintf("cast(%s as decimal(40)) * %d", s.typed(name, "numeric"), s.MicrosPerUnit())
	case s.timestamps.Has(name): // the trigger runs in the zone of the application's session
		stored := "timestampadd(microsecond, unix_timestamp(" + s.column(name) + ") * 1000000, '1970-01-01 00:00:00')"
		return "case when unix_timestamp(" + s.column(name) + ") > 0 then timestampdiff(microsecond, '1970-01-01 00:00:00', " + s.timestamps.Instant(stored) + ") end"
	case kind == localTime:
		return s.db.apply(s.fromZone(s.typed(name, "timestamp")), `extract(epoch from @) * 1000000`, `timestampdiff(microsecond, '1970-01-01 00:00:00', @)`)
	}
	return s.db.apply(s.typed(name, "timestamptz"), `extract(epoch from @) * 1000000`, `unix_timestamp(@) * 1000000`)
}

// fromZone interprets a timestamp in the mapping's zone.
func (s fieldSQL) fromZone(value string) string {
	zone := s.db.literal(s.Zone)
	switch {
	case s.Zone == "UTC":
		return value
	case s.db.Dialect == outrider.MySQL:
		return "convert_tz(" + value + ", " + zone + ", '+00:00')"
	case strings.ContainsAny(s.Zone[:1], "+-"): // as text, an offset would have the POSIX sign
		zone += "::interval"
	}
	return "timezone(" + zone + ", " + value + ")"
}
